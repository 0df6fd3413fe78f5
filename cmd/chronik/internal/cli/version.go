package cli

// Version is the release; see CHANGELOG.md. Builds of a release set it by -ldflags "-X main.version=".
var Version = "0.1.0-dev"
