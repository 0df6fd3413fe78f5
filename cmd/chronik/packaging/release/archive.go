package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"
)

// archive writes the binary, the manual, man pages and completions as a zip file for Windows, and
// as a compressed tar file for other systems.
func (r *release) archive(program, goos, arch string) error {
	name := fmt.Sprintf("chronik_%s_%s_%s", r.version, goos, arch)
	manifest, err := r.kubernetesManifest(filepath.Dir(program))
	if err != nil {
		return err
	}
	files := []file{
		{program, programName(goos), 0o755, 0},
		{filepath.Join(repository, "LICENSE"), "LICENSE", 0o644, 0},
		{"compose.yaml", "compose.yaml", 0o644, 0},
		{manifest, "kubernetes.yaml", 0o644, 0},
	}
	for _, dir := range []string{r.manual, r.shared} {
		err := fs.WalkDir(os.DirFS(dir), ".", func(p string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() && p != "LICENSE" { // already listed
				files = append(files, file{filepath.Join(dir, p), p, 0o644, 0})
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	if goos == "windows" {
		return r.create(name+".zip", func(w io.Writer) error { return writeZip(w, name, files, r.date) })
	}
	return r.create(name+".tar.gz", func(w io.Writer) error {
		packed := gzip.NewWriter(w)
		return errors.Join(writeTar(packed, name, files, r.date), packed.Close())
	})
}

// kubernetesManifest writes kubernetes.yaml with this release's image tag into dir, and returns
// its path.
func (r *release) kubernetesManifest(dir string) (string, error) {
	template, err := os.ReadFile("kubernetes.yaml")
	if err != nil {
		return "", err
	}
	manifest := filepath.Join(dir, "kubernetes.yaml")
	return manifest, os.WriteFile(manifest, r.pinImage(template), 0o644)
}

// pinImage replaces the placeholder image tag in a Kubernetes manifest by this release's version.
func (r *release) pinImage(manifest []byte) []byte {
	return bytes.ReplaceAll(manifest, []byte("chronik:VERSION"), []byte("chronik:"+r.version))
}

// create writes a file of the release.
func (r *release) create(name string, write func(io.Writer) error) error {
	f, err := os.Create(filepath.Join(r.out, name))
	if err != nil {
		return err
	}
	if err := errors.Join(write(f), f.Close()); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// file is an entry of an archive.
type file struct {
	from string // empty: a directory
	to   string
	mode int64
	user int // numeric owner; the group is always 0
}

// writeTar writes files below dir. The output does not depend on the time or the current user.
func writeTar(out io.Writer, dir string, files []file, date time.Time) error {
	w := tar.NewWriter(out)
	for _, f := range files {
		header := &tar.Header{
			Name: path.Join(dir, f.to), Mode: f.mode, ModTime: date, Typeflag: tar.TypeReg, Uid: f.user,
		}
		var content []byte
		if f.from == "" {
			header.Name, header.Typeflag = header.Name+"/", tar.TypeDir
		} else {
			var err error
			if content, err = os.ReadFile(f.from); err != nil {
				return err
			}
			header.Size = int64(len(content))
		}
		if err := w.WriteHeader(header); err != nil {
			return err
		}
		if _, err := w.Write(content); err != nil {
			return err
		}
	}
	return w.Close()
}

func writeZip(out io.Writer, dir string, files []file, date time.Time) error {
	w := zip.NewWriter(out)
	for _, f := range files {
		content, err := os.ReadFile(f.from)
		if err != nil {
			return err
		}
		header := &zip.FileHeader{Name: path.Join(dir, f.to), Method: zip.Deflate, Modified: date}
		header.SetMode(fs.FileMode(f.mode))
		entry, err := w.CreateHeader(header)
		if err != nil {
			return err
		}
		if _, err := entry.Write(content); err != nil {
			return err
		}
	}
	return w.Close()
}
