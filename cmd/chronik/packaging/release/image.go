package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

const (
	// imageUser owns the data in a container. It is a number, for Kubernetes' runAsNonRoot.
	imageUser = 65532
	imageData = "/var/lib/chronik"
)

// imageConfig returns the container's defaults: a single node that clients on the host can
// reach once port 9092 is published.
func imageConfig() v1.Config {
	return v1.Config{
		User:       fmt.Sprintf("%d:%d", imageUser, imageUser),
		Entrypoint: []string{"/usr/bin/chronik"},
		Cmd:        []string{"start"},
		WorkingDir: imageData,
		Env: []string{
			"PATH=/usr/bin",
			"CHRONIK_DATA_DIR=" + imageData,
			"CHRONIK_KAFKA_ADDR=0.0.0.0:9092",
			"CHRONIK_ADVERTISE_KAFKA_ADDR=localhost:9092",
			"CHRONIK_RAFT_ADDR=0.0.0.0:9192",
			"CHRONIK_GOSSIP_ADDR=0.0.0.0:9193",
		},
		Volumes:      map[string]struct{}{imageData: {}},
		ExposedPorts: map[string]struct{}{"9092/tcp": {}, "9192/tcp": {}, "9193/tcp": {}, "9193/udp": {}, "9644/tcp": {}},
		Healthcheck: &v1.HealthConfig{
			// The command finds the node by CHRONIK_ADMIN_ADDR. The start period ends at the first
			// success; it is long so that a node is not called unhealthy while it catches up.
			Test: []string{"CMD", "/usr/bin/chronik", "doctor", "ready"}, Interval: 10 * time.Second, Timeout: 5 * time.Second, StartPeriod: time.Hour,
		},
	}
}

// image writes a container image as an archive that docker, podman, containerd and skopeo
// load: an OCI layout plus Docker's legacy manifest.
func (r *release) image(program, arch string) error {
	img, err := r.newImage(program, arch)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "chronik-image-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	l, err := layout.Write(dir, empty.Index)
	if err != nil {
		return err
	}
	tags := []string{"chronik:" + r.version, "chronik:latest"}
	for _, tag := range tags {
		names := map[string]string{"io.containerd.image.name": "docker.io/library/" + tag, "org.opencontainers.image.ref.name": tag[len("chronik:"):]}
		if err := l.AppendImage(img, layout.WithAnnotations(names), layout.WithPlatform(v1.Platform{OS: "linux", Architecture: arch})); err != nil {
			return err
		}
	}
	if err := writeDockerManifest(dir, img, tags); err != nil {
		return err
	}
	var files []file
	err = fs.WalkDir(os.DirFS(dir), ".", func(p string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files = append(files, file{filepath.Join(dir, p), p, 0o644, 0})
		}
		return err
	})
	if err != nil {
		return err
	}
	return r.create(fmt.Sprintf("chronik_%s_linux_%s.image.tar", r.version, arch), func(w io.Writer) error { return writeTar(w, "", files, r.date) })
}

// newImage returns an image with one layer: the binary, its user, and the data directory.
func (r *release) newImage(program, arch string) (v1.Image, error) {
	names := map[string]string{
		"passwd": fmt.Sprintf("root:x:0:0::/:\nchronik:x:%d:%d::%s:\n", imageUser, imageUser, imageData),
		"group":  fmt.Sprintf("root:x:0:\nchronik:x:%d:\n", imageUser),
	}
	files := []file{{"", "usr", 0o755, 0}, {"", "usr/bin", 0o755, 0}, {program, "usr/bin/chronik", 0o755, 0}, {"", "etc", 0o755, 0}}
	for _, name := range []string{"group", "passwd"} {
		path := filepath.Join(filepath.Dir(program), name)
		if err := os.WriteFile(path, []byte(names[name]), 0o644); err != nil {
			return nil, err
		}
		files = append(files, file{path, "etc/" + name, 0o644, 0})
	}
	// OpenShift runs containers as an arbitrary user in group 0, which must be able to write the data.
	files = append(files, file{"", "tmp", 0o1777, 0}, file{"", "var", 0o755, 0}, file{"", "var/lib", 0o755, 0}, file{"", imageData[1:], 0o770, imageUser})
	var content bytes.Buffer
	if err := writeTar(&content, "", files, r.date); err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content.Bytes())), nil },
		tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	img, err := mutate.Append(base, mutate.Addendum{Layer: layer, History: v1.History{CreatedBy: "make release", Created: v1.Time{Time: r.date}}})
	if err != nil {
		return nil, err
	}
	config, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}
	config = config.DeepCopy()
	config.OS, config.Architecture, config.Created, config.Config = "linux", arch, v1.Time{Time: r.date}, imageConfig()
	return mutate.ConfigFile(img, config)
}

// writeDockerManifest writes the manifest for Docker versions that cannot load OCI layouts.
func writeDockerManifest(dir string, img v1.Image, tags []string) error {
	manifest, err := img.Manifest()
	if err != nil {
		return err
	}
	blob := func(h v1.Hash) string { return "blobs/" + h.Algorithm + "/" + h.Hex }
	entry := tarball.Descriptor{Config: blob(manifest.Config.Digest), RepoTags: tags}
	for _, l := range manifest.Layers {
		entry.Layers = append(entry.Layers, blob(l.Digest))
	}
	raw, err := json.Marshal(tarball.Manifest{entry})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "manifest.json"), raw, 0o644)
}
