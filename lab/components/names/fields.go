package main

import (
	"fmt"
	"go/ast"
	"reflect"
	"strings"
)

// The configuration files that a spec sets fields of.
var configurations = []struct{ component, path, name string }{
	{"kubelet", "k8s.io/kubelet/config/v1beta1", "KubeletConfiguration"},
	{"kube-proxy", "k8s.io/kube-proxy/config/v1alpha1", "KubeProxyConfiguration"},
}

var scalars = map[string]string{
	"bool": "boolean", "string": "string", "float32": "number", "float64": "number", "metav1.Duration": "duration",
	"int": "integer", "int32": "integer", "int64": "integer", "uint32": "integer", "uint64": "integer",
}

// Adds PATH=TYPE for a field and all below it. `*` stands for the items of a list and the values of a map.
// A type of a module that was not named, or one that parses itself, is `any`.
func (p *program) describeField(found map[string]bool, path string, at *decl, expr ast.Expr) {
	kind := "any"
	switch expr := expr.(type) {
	case *ast.StarExpr:
		p.describeField(found, path, at, expr.X)
		return
	case *ast.ArrayType:
		kind = "list"
		p.describeField(found, path+".*", at, expr.Elt)
	case *ast.MapType:
		kind = "map"
		p.describeField(found, path+".*", at, expr.Value)
	case *ast.StructType:
		kind = "struct"
		p.describeStruct(found, path+".", at, expr)
	default:
		if scalar, ok := scalars[types(expr)]; ok {
			kind = scalar
		} else if typ := p.named(at, expr); typ != nil && typ.pkg.decls[typ.name+".UnmarshalJSON"] == nil {
			declared := typ.pkg.decls[typ.name]
			p.describeField(found, path, declared, declared.typ)
			return
		}
	}
	found[path+"="+kind] = true
}

func (p *program) describeStruct(found map[string]bool, prefix string, at *decl, fields *ast.StructType) {
	for _, field := range fields.Fields.List {
		name := ""
		if field.Tag != nil {
			name, _, _ = strings.Cut(reflect.StructTag(text(field.Tag)).Get("json"), ",")
		}
		if name == "" && len(field.Names) > 0 {
			name = field.Names[0].Name
		}
		if name != "" {
			p.describeField(found, prefix+name, at, field.Type)
		} else if embedded := p.named(at, field.Type); embedded != nil {
			declared := embedded.pkg.decls[embedded.name]
			p.describeStruct(found, prefix, declared, declared.typ.(*ast.StructType))
		}
	}
}

// The admission plugins, of which the API server keeps one ordered list.
func (p *program) listPlugins(options *pkg) map[string]bool {
	found := map[string]bool{}
	at := options.decls["AllOrderedPlugins"]
	ast.Inspect(at.file, func(node ast.Node) bool {
		if list, ok := node.(*ast.ValueSpec); ok && list.Names[0].Name == "AllOrderedPlugins" {
			for _, element := range list.Values[0].(*ast.CompositeLit).Elts {
				name := p.named(at, element)
				found[name.pkg.decls[name.name].text] = true
			}
		}
		return true
	})
	return found
}

// Prints admission plugins and fields, if the programs are those of Kubernetes.
func (p *program) printSettings() error {
	options := p.packages["k8s.io/kubernetes/pkg/kubeapiserver/options"]
	if options == nil {
		return nil
	}
	plugins := p.listPlugins(options)
	if plugins[""] {
		return fmt.Errorf("an admission plugin has no name, beside %s", sorted(plugins))
	}
	fmt.Println("plugins kube-apiserver", sorted(plugins))
	for _, file := range configurations {
		if err := p.load(file.path); err != nil {
			return err
		}
		found := map[string]bool{}
		root := p.packages[file.path].decls[file.name]
		p.describeStruct(found, "", root, root.typ.(*ast.StructType))
		fmt.Println("fields", file.component, sorted(found))
	}
	return nil
}
