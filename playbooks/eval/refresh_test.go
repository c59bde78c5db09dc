package eval

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWarningsAboutRefreshes(t *testing.T) {
	const head = `def app(name, hours = "03:00-05:00", image = "app:1", **args):
    return service(name, image = image, refresh = refresh(hours) if hours else None, **args)
def saved(): return mount(volume("data", backup = backup("offsite")), "/data")
`
	for services, want := range map[string]string{
		`app("a"), app("b", "04:00-06:00")`:                                     "",
		`app("a"), app("b", None, image = "app:2")`:                             "",
		`app("a", mounts = [saved()])`:                                          "",
		`app("a"), app("b", None)`:                                              `because "b" runs app:1 too`,
		`app("a"), app("b", "05:00-06:00")`:                                     "their hours don't overlap",
		`app("a", mounts = [mount(volume("files", backup = False), "/files")])`: `its volume "files" has no backup`,
		`app("a", mounts = [bind("/srv/a", "/files")])`:                         "can't back up its host folder /srv/a",
	} {
		t.Run(services, func(t *testing.T) {
			files := map[string][]byte{"x.star": []byte(head + `stack("s", services = [` + services + "])\n")}
			r, err := Eval(t.Context(), Options{Bundle: newBundle("x.star", files), MaxTime: time.Minute})
			require.NoError(t, err)
			if want == "" {
				require.Empty(t, r.Warnings)
			} else {
				require.Contains(t, fmt.Sprint(r.Warnings), want)
			}
		})
	}
}
