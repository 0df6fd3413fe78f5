package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"chronik/cmd/chronik/internal/access"
)

// TargetHelp states the rule that this file implements.
const TargetHelp = `The first of these that names a cluster decides which cluster a command uses:

  1. --bootstrap or --admin
  2. --profile or --command-config
  3. CHRONIK_BOOTSTRAP or CHRONIK_ADMIN, CHRONIK_COMMAND_CONFIG or CHRONIK_PROFILE
  4. the profile selected with 'chronik profile use'
  5. ` + DefaultBootstrap + ` for Kafka and ` + DefaultAdmin + ` for the admin API

TLS and SASL settings always come from a file that you name in a flag or an environment
variable. The selected profile supplies them only for the addresses that it lists.

If a file lists brokers but no admin API (` + access.AdminServers + `), a command tries
CHRONIK_ADMIN or port ` + DefaultAdminPort + `, and fails if that node belongs to another cluster.`

// api describes how the addresses of one of a cluster's two APIs are given.
type api struct{ flag, variable, key, port, fallback string }

var (
	kafkaAPI = api{"--bootstrap", EnvPrefix + "BOOTSTRAP", access.Bootstrap, DefaultPort, DefaultBootstrap}
	adminAPI = api{"--admin", EnvPrefix + "ADMIN", access.AdminServers, DefaultAdminPort, DefaultAdmin}
)

// fromEnvironment returns the API's addresses in the environment. For the admin API that includes
// the address of a node that the same environment configures.
func (a api) fromEnvironment() string {
	if a == adminAPI {
		return cmp.Or(os.Getenv(a.variable), OwnAdminAddress(os.Getenv(EnvPrefix+"ADMIN_ADDR")))
	}
	return os.Getenv(a.variable)
}

// origin is where a settings file was named.
type origin int

const (
	noFile origin = iota
	onCommandLine
	inEnvironment
	selected
)

// settingsFile is a profile or a --command-config file.
type settingsFile struct {
	access.Settings
	name   string // for messages
	origin origin
}

func (f *settingsFile) namesCluster() bool {
	return f.Settings[access.Bootstrap]+f.Settings[access.AdminServers] != ""
}

// lists reports whether the file lists one of the addresses. If it has no addresses for this API,
// the host of one of its other addresses counts.
func (f *settingsFile) lists(a api, addresses string) bool {
	given, _ := Addresses(access.TrimProtocols(addresses), a.port) // an invalid list matches nothing
	own, _ := Addresses(cmp.Or(f.Settings[a.key], f.Settings[access.Bootstrap], f.Settings[access.AdminServers]), a.port)
	for _, addr := range given {
		host, port := splitAddress(addr)
		for _, other := range own {
			if h, p := splitAddress(other); h == host && (p == port || f.Settings[a.key] == "") {
				return true
			}
		}
	}
	return false
}

// splitAddress splits HOST:PORT into a comparable host and the port.
func splitAddress(addr string) (host, port string) {
	host, port, _ = net.SplitHostPort(addr)
	if host = strings.ToLower(host); slices.Contains([]string{"", "localhost", "::1", "::", "0.0.0.0"}, host) {
		host = "127.0.0.1"
	}
	return host, port
}

// target is the cluster that a command uses.
type target struct {
	addresses string       // a list, not yet parsed
	source    string       // where they come from, for messages
	file      settingsFile // empty if no file applies
	guessed   bool         // the admin API is not known to belong to the file's cluster
}

// chooseTarget applies the rule in TargetHelp. flag is the value of --bootstrap or --admin.
func chooseTarget(a api, flag string, file settingsFile) (target, error) {
	t := target{addresses: flag, source: a.flag, file: file}
	if flag == "" && (file.origin != onCommandLine || !file.namesCluster()) {
		t.addresses, t.source = a.fromEnvironment(), a.variable
	}
	if t.addresses != "" {
		// The user did not name the selected profile for this command, so its credentials go only
		// to its own addresses.
		if file.origin == selected && (file.Settings[a.key] == "" || !file.lists(a, t.addresses)) {
			t.file = settingsFile{}
		}
		return t, nil
	}
	if file.origin == selected && kafkaAPI.fromEnvironment()+adminAPI.fromEnvironment() != "" {
		t.file = settingsFile{} // the environment names a cluster, if only its other API
	}
	switch {
	case !t.file.namesCluster():
		t.addresses, t.source = a.fallback, a.flag
	case file.Settings[a.key] != "":
		t.addresses, t.source = file.Settings[a.key], a.key+" of "+file.name
	case a == kafkaAPI:
		return t, fmt.Errorf("%s has no %s: add it, or give --bootstrap", file.name, a.key)
	default:
		return t.withGuessedAdmin()
	}
	return t, nil
}

// withGuessedAdmin picks an admin API for a file that lists only brokers.
func (t target) withGuessedAdmin() (target, error) {
	t.addresses, t.source = cmp.Or(adminAPI.fromEnvironment(), DefaultAdmin), adminAPI.flag
	// As for CHRONIK_ADMIN, the CA of a file from the environment is what identifies its cluster.
	t.guessed = t.file.origin != inEnvironment || !t.file.HasOwnCA()
	if t.file.HasOwnCA() || t.file.lists(adminAPI, t.addresses) {
		return t, nil
	}
	brokers, err := Addresses(t.file.Settings[access.Bootstrap], DefaultPort)
	if err != nil {
		return t, fmt.Errorf("%s of %s: %w", access.Bootstrap, t.file.name, err)
	}
	host, _ := splitAddress(brokers[0])
	t.addresses = net.JoinHostPort(host, DefaultAdminPort)
	return t, nil
}

// readSettingsFile reads the file that the flags name, or else the environment, or else the selected
// profile. explicit reports that the command has an address from a flag or the environment.
func readSettingsFile(config, profile string, explicit bool) (settingsFile, error) {
	if config != "" && profile != "" {
		return settingsFile{}, errors.New("only one of --command-config and --profile can be given")
	}
	if config+profile != "" {
		return openSettingsFile(config, profile, onCommandLine)
	}
	if config, profile = os.Getenv(EnvPrefix+"COMMAND_CONFIG"), os.Getenv(EnvPrefix+"PROFILE"); config+profile != "" {
		return openSettingsFile(config, profile, inEnvironment)
	}
	var file settingsFile
	profile, err := access.SelectedProfile()
	if profile != "" {
		file, err = openSettingsFile("", profile, selected)
	}
	switch {
	case err == nil:
		return file, nil
	case explicit: // a broken selection must not block commands for other clusters
		return settingsFile{}, nil
	}
	return file, fmt.Errorf("selected profile: %w (change it with 'chronik profile use')", err)
}

func openSettingsFile(path, profile string, from origin) (settingsFile, error) {
	file := settingsFile{name: path, origin: from}
	var err error
	if path == "" {
		file.name = "profile " + profile
		if path, err = access.FindProfile(profile); err != nil {
			return file, err
		}
	}
	file.Settings, err = access.ReadFile(path)
	if strings.HasSuffix(file.Settings[access.Bootstrap], ":0") { // written by a node that picks a free port
		delete(file.Settings, access.Bootstrap)
	}
	return file, err
}
