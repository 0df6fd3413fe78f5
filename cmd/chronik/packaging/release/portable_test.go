package main

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// listed is a package as 'go list' tells it.
type listed struct {
	ImportPath, Dir string
	Standard        bool
	GoFiles         []string
	ImportMap       map[string]string
}

type importer func(path string) (*types.Package, error)

func (i importer) Import(path string) (*types.Package, error) { return i(path) }

// Goal: the program and all that it uses compile for the other systems of a release. Method: their
// types are checked, which takes a twentieth of the time of a build.
func TestProgramCompilesElsewhere(t *testing.T) {
	for _, platform := range []string{"darwin/arm64", "windows/amd64"} {
		t.Run(platform, func(t *testing.T) {
			goos, arch, _ := strings.Cut(platform, "/")
			list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,Standard,GoFiles,ImportMap", "./cmd/chronik")
			list.Dir, list.Env, list.Stderr = filepath.Join("..", repository), append(os.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+arch), os.Stderr
			out, err := list.Output()
			if err != nil {
				t.Fatal(err)
			}
			checked := map[string]*types.Package{"unsafe": types.Unsafe}
			for all := json.NewDecoder(bytes.NewReader(out)); all.More(); { // each comes after those that it imports
				var p listed
				if err := all.Decode(&p); err != nil {
					t.Fatal(err)
				}
				if p.ImportPath != "unsafe" {
					checked[p.ImportPath] = check(t, &p, arch, checked)
				}
			}
			if checked["chronik/cmd/chronik"] == nil {
				t.Fatal("the program was not among them")
			}
		})
	}
}

var positions = token.NewFileSet()

func check(t *testing.T, p *listed, arch string, checked map[string]*types.Package) *types.Package {
	var files []*ast.File
	for _, name := range p.GoFiles {
		f, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	config := types.Config{IgnoreFuncBodies: p.Standard, Sizes: types.SizesFor("gc", arch), Importer: importer(func(path string) (*types.Package, error) {
		if vendored, ok := p.ImportMap[path]; ok {
			path = vendored
		}
		return checked[path], nil
	})}
	pkg, err := config.Check(p.ImportPath, positions, files, nil)
	if err != nil {
		t.Fatal(err)
	}
	return pkg
}

// Goal: who unpacks the archive for Windows finds the program in it.
func TestArchiveForWindows(t *testing.T) {
	t.Chdir("..")
	program := filepath.Join(t.TempDir(), "built")
	if err := os.WriteFile(program, []byte("MZ"), 0o755); err != nil {
		t.Fatal(err)
	}
	r := &release{out: t.TempDir(), shared: t.TempDir(), manual: t.TempDir(), version: "1.2.3", date: time.Unix(1e9, 0)}
	if err := os.WriteFile(filepath.Join(r.manual, "README.md"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := r.archive(program, "windows", "amd64"); err != nil {
		t.Fatal(err)
	}
	z, err := zip.OpenReader(filepath.Join(r.out, "chronik_1.2.3_windows_amd64.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	if content, err := fs.ReadFile(z, "chronik_1.2.3_windows_amd64/chronik.exe"); string(content) != "MZ" {
		t.Errorf("it holds %q: %v", content, err)
	}
	if _, err := fs.Stat(z, "chronik_1.2.3_windows_amd64/README.md"); err != nil {
		t.Errorf("it lacks the manual: %v", err)
	}
}
