// Names of flags and feature gates of Go programs, out of their source: nothing is compiled.
//
//	names MODULE=FOLDER... PACKAGE...
//
// It goes from a program's main function into every function whose call it can resolve by the types that the source writes down, and takes the
// names that these give to flags. Feature gates are the keys of the maps that declare them, in all packages that the programs import. Modules that
// are not named are left out. A name that is put together has %s for what is not known.
package main

import (
	"fmt"
	"go/ast"
	"os"
	"regexp"
	"slices"
	"strings"
)

type program struct {
	modules  map[string]string
	packages map[string]*pkg
	seen     map[*ast.FuncDecl]bool
	flags    map[string]bool
}

var flag = regexp.MustCompile(`^[a-z][a-z0-9.%-]*$`)

// Methods of flag sets, in pflag and in flag: those that take where the value goes, and those that give that.
var (
	binds = regexp.MustCompile(`(Var|VarP|VarPF)$`)
	gives = regexp.MustCompile(`^(Bool|Duration|Float64|Int|Int32|Int64|String|StringSlice|Uint)P?$`)
)

// The kubelet's own functions that take over a flag of a library.
var registers = regexp.MustCompile(`^(pflagR|r)egister(Deprecated)?$`)

// The name of a flag among the arguments of a call: a text, a constant, or one that is put together.
func (p *program) name(in scope, args []ast.Expr) string {
	for _, arg := range args {
		found := text(arg)
		switch arg := arg.(type) {
		case *ast.Ident:
			if constant := in.at.pkg.decls[arg.Name]; constant != nil {
				found = constant.text
			}
		case *ast.SelectorExpr:
			if name, ok := arg.X.(*ast.Ident); ok {
				if other := p.imported(in.at.file, name.Name); other != nil && other.decls[arg.Sel.Name] != nil {
					found = other.decls[arg.Sel.Name].text
				}
			}
		case *ast.CallExpr:
			if called, ok := arg.Fun.(*ast.SelectorExpr); ok && called.Sel.Name == "Sprintf" {
				found = text(arg.Args[0])
			}
		case *ast.BinaryExpr:
			if right := text(arg.Y); right != "" {
				found = "%s" + right
			}
		}
		// Names of cadvisor's have underscores until the kubelet takes them.
		if found = strings.ReplaceAll(found, "_", "-"); flag.MatchString(found) {
			return found
		}
	}
	return ""
}

// Whether a call defines a flag, or takes over one that a package has defined.
func isFlag(in scope, call *ast.CallExpr) bool {
	called, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		name, ok := call.Fun.(*ast.Ident)
		return ok && registers.MatchString(name.Name)
	}
	// Of a package only one of flags has such functions; of what a variable is there is often no word.
	isPackage, ofFlags := false, false
	if name, ok := called.X.(*ast.Ident); ok && in.vars[name.Name] == nil {
		for _, spec := range in.at.file.Imports {
			path := text(spec.Path)
			if spec.Name != nil && spec.Name.Name == name.Name || spec.Name == nil && path[strings.LastIndex(path, "/")+1:] == name.Name {
				isPackage, ofFlags = true, strings.HasSuffix(path, "flag")
			}
		}
	}
	switch name := called.Sel.Name; {
	case isPackage && !ofFlags:
		return false
	case name == "Lookup" || name == "Register":
		return ofFlags
	case gives.MatchString(name):
		return len(call.Args) > 2
	default:
		return binds.MatchString(name)
	}
}

func (p *program) walk(at *decl) {
	if at == nil || at.fn == nil || at.fn.Body == nil || p.seen[at.fn] {
		return
	}
	p.seen[at.fn] = true
	in := scope{at, map[string]*named{}}
	lists := []*ast.FieldList{at.fn.Recv, at.fn.Type.Params, at.fn.Type.Results}
	for _, list := range lists {
		if list == nil {
			continue
		}
		for _, field := range list.List {
			for _, name := range field.Names {
				in.vars[name.Name] = p.named(at, field.Type)
			}
		}
	}
	ast.Inspect(at.fn.Body, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.AssignStmt:
			for at, left := range node.Lhs {
				if name, ok := left.(*ast.Ident); ok && at < len(node.Rhs) {
					if found := p.value(in, node.Rhs[at]); found != nil {
						in.vars[name.Name] = found
					}
				}
			}
		case *ast.CallExpr:
			if isFlag(in, node) {
				if name := p.name(in, node.Args); name != "" {
					p.flags[name] = true
				}
			}
			p.walk(p.callee(in, node))
		}
		return true
	})
}

// Keys of maps from features to what they are, and those whose text nobody finds.
func (p *program) gates() (found map[string]bool, unknown []string) {
	found = map[string]bool{}
	for _, one := range p.packages {
		for _, file := range one.files {
			at := &decl{pkg: one, file: file}
			ast.Inspect(file, func(node ast.Node) bool {
				literal, ok := node.(*ast.CompositeLit)
				if !ok {
					return true
				}
				kind, ok := literal.Type.(*ast.MapType)
				if !ok || !strings.HasSuffix(strings.TrimPrefix(types(kind.Key), "featuregate."), "Feature") {
					return true
				}
				for _, element := range literal.Elts {
					if pair, ok := element.(*ast.KeyValueExpr); ok {
						key := p.named(at, pair.Key)
						if key == nil || key.pkg.decls[key.name].text == "" {
							unknown = append(unknown, one.path+": "+types(pair.Key))
							continue
						}
						found[key.pkg.decls[key.name].text] = true
					}
				}
				return true
			})
		}
	}
	return found, unknown
}

func types(expr ast.Expr) string {
	switch expr := expr.(type) {
	case *ast.Ident:
		return expr.Name
	case *ast.SelectorExpr:
		return types(expr.X) + "." + expr.Sel.Name
	}
	return ""
}

func sorted(names map[string]bool) string {
	all := make([]string, 0, len(names))
	for name := range names {
		all = append(all, name)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func main() {
	all := &program{modules: map[string]string{}, packages: map[string]*pkg{}}
	var roots []string
	for _, arg := range os.Args[1:] {
		if module, folder, ok := strings.Cut(arg, "="); ok {
			all.modules[module] = folder
		} else {
			roots = append(roots, arg)
		}
	}
	for _, root := range roots {
		if err := all.load(root); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		if all.packages[root] == nil || all.packages[root].decls["main"] == nil {
			fmt.Fprintln(os.Stderr, root, "is no program of these modules")
			os.Exit(1)
		}
	}
	for _, root := range roots {
		all.seen, all.flags = map[*ast.FuncDecl]bool{}, map[string]bool{}
		all.walk(all.packages[root].decls["main"])
		fmt.Println("flags", root, sorted(all.flags))
	}
	gates, unknown := all.gates()
	if len(unknown) > 0 {
		fmt.Fprintln(os.Stderr, "feature gates without a name:", strings.Join(unknown, ", "))
		os.Exit(1)
	}
	fmt.Println("gates", sorted(gates))
	if err := all.printSettings(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
