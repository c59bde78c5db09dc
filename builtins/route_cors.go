package builtins

import (
	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
)

var corsFunc = &Func{
	Name: "cors",
	Doc: "Lets web pages from other origins use a route (cross-origin resource sharing).\n" +
		"With `origins`, nodes answer preflight requests and set the Access-Control headers of all responses. " +
		"Without, the tasks do both, and receive preflight requests without `auth` or `forward_auth`, because " +
		"browsers send no credentials with them.",
	Returns: "cors",
	Params: []Param{
		{Name: "origins", Kind: list(textKind), Position: true, Default: "[]",
			Doc: `Origins to allow, such as "https://app.example.com". "https://*.example.com" matches all names ` +
				`with one more label, and "*" matches every origin.`},
		{Name: "methods", Kind: list(textKind), Default: `["*"]`,
			Doc: `Methods to allow; "*" allows all. Browsers always allow GET, HEAD and POST.`},
		{Name: "headers", Kind: list(textKind), Default: `["*"]`, Doc: `Request headers to allow; "*" allows all.`},
		{Name: "expose", Kind: list(textKind), Default: "[]", Doc: "Response headers that pages may read."},
		{Name: "credentials", Kind: boolKind, Default: "False",
			Doc: "Allow requests with cookies or the browser's stored password."},
		{Name: "max_age", Kind: durationKind, Default: "None",
			Doc: "How long browsers may cache the result of a preflight request; None leaves it to them."},
	},
	Elsewhere: map[string]string{
		"allow_origins":     "it is called origins here",
		"allow_methods":     "it is called methods here",
		"allow_headers":     "it is called headers here",
		"allow_credentials": "it is called credentials here",
		"expose_headers":    "it is called expose here",
	},
	Example: `cors(["https://app.example.com"], credentials = True, max_age = "1h")`,
	build: func(c *call) (starlark.Value, error) {
		o := &api.Cors{
			Origins: c.strings("origins"), Expose: c.strings("expose"), Credentials: c.bool("credentials"),
			MaxAge: c.duration("max_age"),
		}
		// Without origins, the tasks handle CORS, so the defaults stay out. Explicit values are still checked.
		if len(o.Origins) > 0 || c.has("methods") || c.has("headers") {
			o.Methods, o.Headers = c.strings("methods"), c.strings("headers")
		}
		c.optionProblem(spec.CorsProblem(o))
		return c.newValue("cors", "", o, nil), nil
	},
}
