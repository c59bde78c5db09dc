package web

import (
	"fmt"
	"slices"
	"strings"

	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/verdict"
)

// How many stacks the overview shows at first, and how many services and URLs of each.
const (
	shownStacks   = 12
	shownServices = 5
	shownURLs     = 2
)

// stackCard is a stack in the overview.
type stackCard struct {
	Name     link
	State    badge
	Why      string
	Release  uint64
	URLs     []link
	Services []stackCardService
	More     link
}

type stackCardService struct {
	Name         link
	State        badge
	Image, Count string // Count is its ready tasks, or its state if that says more
}

func (s *clusterState) stackCards(showAll bool) *tree.Element {
	if len(s.stacks) == 0 {
		return card{}.element("no-stacks", noStacks.element("welcome"))
	}
	all := urgentFirst(s.stacks, shownStacks, func(st *api.StackStatus) tone { return stackBadge(st).Tone })
	shown, more := firstOf(all, shownStacks, showAll, stacksSection.Address)
	items := make([]*tree.Element, len(shown))
	for i, st := range shown {
		items[i] = element("stack:"+st.Stack, "overview-stack", stackCardOf(st))
	}
	return element("stacks", "overview-section", card{Title: "Stacks", More: more}, items...)
}

func stackCardOf(st *api.StackStatus) stackCard {
	c := stackCard{Name: link{st.Stack, pathOf("stack", st.Stack)}, State: stackBadge(st)}
	c.Release = servingRelease(st)
	v := verdict.OfStack(st)
	c.Why = whyText(v)
	if a := verdict.AftermathOf(st); a != nil && v.HasFailed() && v.IsHealthy() {
		c.Why = asSentence(a.Failure) // a notice has the reason
	}
	c.Why = verdict.WithClosedRoutes(c.Why, st.Services...)
	for _, svc := range st.Services {
		for _, address := range svc.Urls {
			l := urlLink(address)
			l.Text = strings.TrimPrefix(l.Text, "https://")
			if !slices.Contains(c.URLs, l) {
				c.URLs = append(c.URLs, l)
			}
		}
	}
	if n := len(c.URLs) - shownURLs; n > 0 {
		c.URLs = append(c.URLs[:shownURLs], link{fmt.Sprintf("%d more", n), c.Name.Address})
	}
	all := urgentFirst(st.Services, shownServices, func(svc *api.ServiceStatus) tone {
		return serviceBadge(st, svc).Tone
	})
	all, c.More = firstOf(all, shownServices, false, c.Name.Address)
	for _, svc := range all {
		state := serviceBadge(st, svc)
		count := fmt.Sprintf("%d/%d", svc.Ready, svc.Want)
		if svc.Mode == api.ModeJob || svc.Want == 0 {
			count = state.Text
		} else if state.Text != api.ServiceRunning {
			count = state.Text + " " + count
		}
		name := link{svc.Name, serviceAddress(st, svc)}
		c.Services = append(c.Services, stackCardService{name, state, serviceImage(svc, imageWithoutRegistry), count})
	}
	return c
}

func imageWithoutRegistry(image string) string {
	image = spec.ShortImage(image)
	if strings.HasPrefix(image, "build:") {
		return image
	}
	return image[strings.LastIndex(image, "/")+1:]
}
