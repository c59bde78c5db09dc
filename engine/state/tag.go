package state

import "orch/engine/api"

// KeepsTags is the command set since which the cluster records moved tags, and releases record refreshes.
const KeepsTags = 14

// Tags returns the rows of the tags that have moved or can't be checked, sorted by id.
func (v View) Tags() []*api.Tag { return list[*api.Tag](v, tagTable, "") }

// Tag returns the row of a tag, or nil.
func (v View) Tag(id string) *api.Tag { return get[*api.Tag](v, tagTable, id) }

func (w *writer) changeTags(c *api.ChangeTags) error {
	for _, tag := range c.GetPut() {
		if tag.GetId() == "" {
			return refuse(Invalid, "a tag needs an id")
		}
		w.put(tagTable, tag)
	}
	for _, id := range c.GetDelete() {
		if tag := w.Tag(id); tag != nil {
			w.delete(tagTable, tag)
		}
	}
	return nil
}
