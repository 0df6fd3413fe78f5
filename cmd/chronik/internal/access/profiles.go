package access

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"chronik/protocol/text"
)

const (
	profileSuffix = ".properties"
	// selectionFile holds the name of the selected profile.
	selectionFile = "selected-profile"
)

func profileDir() (string, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("no directory for profiles: %w", err)
	}
	return filepath.Join(dir, "chronik"), nil
}

// ProfilePath returns the path of a profile's file.
func ProfilePath(name string) (string, error) {
	if name != filepath.Base(name) || strings.HasPrefix(name, ".") || name != strings.TrimSpace(name) || name == string(filepath.Separator) {
		return "", fmt.Errorf("%q is not a valid profile name: it must be a file name that does not start with a dot", name)
	}
	dir, err := profileDir()
	return filepath.Join(dir, name+profileSuffix), err
}

// Profiles returns the sorted names of all profiles.
func Profiles() ([]string, error) {
	dir, err := profileDir()
	if err != nil {
		return nil, err
	}
	files, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	var names []string
	for _, f := range files {
		if name, ok := strings.CutSuffix(f.Name(), profileSuffix); ok && !strings.HasPrefix(f.Name(), ".") {
			names = append(names, name)
		}
	}
	return names, err
}

// FindProfile returns the path of an existing profile's file.
func FindProfile(name string) (string, error) {
	path, err := ProfilePath(name)
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		return path, err
	}
	names, _ := Profiles() // only for the suggestion
	if near := text.Nearest(name, names); near != "" {
		return "", fmt.Errorf("there is no profile %q, did you mean %q?", name, near)
	}
	return "", fmt.Errorf("there is no profile %q: %s does not exist; see 'chronik profile list'", name, path)
}

// SelectedProfile returns the name of the selected profile, or "" if there is none.
func SelectedProfile() (string, error) {
	dir, err := profileDir()
	if err != nil {
		return "", nil //nolint:nilerr // without a home directory, as in a service, nothing is selected
	}
	path := filepath.Join(dir, selectionFile)
	if _, err := os.Lstat(path); err != nil {
		return "", nil //nolint:nilerr // nor with another user's home directory, as under sudo -u
	}
	raw, err := os.ReadFile(path)
	return strings.TrimSpace(string(raw)), err
}

// SelectProfile makes a profile the default of all commands. An empty name selects none.
func SelectProfile(name string) error {
	dir, err := profileDir()
	if err != nil {
		return err
	}
	path := filepath.Join(dir, selectionFile)
	if name != "" {
		return WritePrivate(path, []byte(name+"\n"), nil)
	}
	if err := os.Remove(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// WritePrivate atomically replaces a file with one that only its owner can read. If check is not
// nil, it must accept the new content, which it gets as a temporary file.
func WritePrivate(path string, content []byte, check func(temp string) error) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".new-*") // mode 0600
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) //nolint:errcheck // after the rename there is nothing to remove
	_, err = f.Write(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil && check != nil {
		err = check(f.Name())
	}
	if err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}
