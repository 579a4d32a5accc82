package vow

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// filesFromTop returns the files in the README's table of this package.
func filesFromTop() (files []string) {
	name := regexp.MustCompile(`\w+\.go\b`)
	for line := range strings.Lines(string(Must(os.ReadFile("README.md")))) {
		if strings.HasPrefix(line, "|") {
			files = append(files, name.FindAllString(line, -1)...)
		}
	}
	return files
}

// compiledPackages returns an importer for the dependencies of this package, from the build cache.
func compiledPackages(positions *token.FileSet) types.Importer {
	list := Must(exec.Command("go", "list", "-deps", "-export", "-f", "{{.ImportPath}}={{.Export}}").Output())

	archives := map[string]string{}
	for line := range strings.Lines(string(list)) {
		path, archive, _ := strings.Cut(strings.TrimSpace(line), "=")
		archives[path] = archive
	}
	return importer.ForCompiler(positions, "gc", func(path string) (io.ReadCloser, error) { return os.Open(archives[path]) })
}

// The compiler rejects a cycle between packages, but not one between the files of a package.
func TestEachFileUsesOnlyTheFilesBelowIt(t *testing.T) {
	order := filesFromTop()
	positions := token.NewFileSet()

	var files []*ast.File
	for _, name := range Must(filepath.Glob("*.go")) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		if !slices.Contains(order, name) {
			t.Errorf("the table in README.md lacks %s", name)
		}
		files = append(files, Must(parser.ParseFile(positions, name, nil, 0)))
	}

	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	config := types.Config{Importer: compiledPackages(positions)}
	root := Must(config.Check("vow", positions, files, info))

	for name, object := range info.Uses {
		use, definition := positions.Position(name.Pos()), positions.Position(object.Pos())
		if object.Pkg() == root && slices.Index(order, definition.Filename) < slices.Index(order, use.Filename) {
			t.Errorf("%v: %s is defined in %s, which is above it", use, name.Name, definition.Filename)
		}
	}
}
