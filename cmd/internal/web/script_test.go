package web

import (
	"context"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/internal/testneed"
)

// openInChromium logs in to the UI of a fake cluster, and returns the tab and the UI's URL.
func openInChromium(t testing.TB, c clients.Cluster) (context.Context, string) {
	testneed.Programs(t, "chromium")
	ctx, stop := chromedp.NewExecAllocator(t.Context(),
		append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath("chromium"), chromedp.NoSandbox)...)
	t.Cleanup(stop)
	ctx, stop = chromedp.NewContext(ctx)
	t.Cleanup(stop)
	logins, key := SingleUseLogins(c)
	address := listen(t, logins)
	require.NoError(t, chromedp.Do(ctx, chromedp.Navigate(address+"/login?key="+key)))
	require.NoError(t, chromedp.Do(ctx, chromedp.WaitVisible("#summary")))
	return ctx, address
}

func TestScript(t *testing.T) {
	tab, address := openInChromium(t, newFake(1))
	require.NoError(t, chromedp.Do(tab, chromedp.Navigate(address+"/what-if")))
	for _, test := range []struct{ name, script, want string }{
		{"a choice survives a patch, for as long as it is offered", `
			const list = () => document.querySelector("select[name=node]"), id = list().closest("div[id]").id;
			const offer = (...names) => {
				const copy = byId(id).cloneNode(true);
				copy.querySelector("select").replaceChildren(...names.map(name => new Option(name)));
				apply([{op: "set", id, html: copy.outerHTML}]);
				return list().value;
			};
			offer("a", "b");
			list().value = "b";
			[offer("a", "b", "c"), offer("a", "c")].join()`, "b,a"},
		{"only the first form is sent, until the page is shown again", `
			const form = document.body.appendChild(parse('<form action="/do"><input name="action"></form>'));
			const isSent = () => form.dispatchEvent(new Event("submit", {bubbles: true, cancelable: true}));
			const sent = [isSent(), isSent()];
			window.dispatchEvent(new Event("pageshow"));
			[...sent, isSent()].join()`, "true,false,true"},
	} {
		got, err := chromedp.Run(tab, chromedp.Evaluate[string]("{"+test.script+"}"))
		require.NoError(t, err, test.name)
		require.Equal(t, test.want, got, test.name)
	}
}
