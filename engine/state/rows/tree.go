package rows

import "slices"

// Each transaction is an owner. Its first write to a key copies the nodes on the path from the root, and its later
// writes change those copies in place. All other nodes stay shared with earlier versions of the tree, which readers may
// still use. The methods that change a node require that the writer already owns it.

// tree is a copy-on-write B+ tree. The zero value is empty, and an assignment copies it.
//
// Nodes are removed when they are empty, and never merged. The height stays logarithmic in the number of insertions:
// Sen and Tarjan, "Deletion Without Rebalancing in Multiway Search Trees", ACM TODS 39 (1), 2014.
type tree struct {
	root *node
	len  int
}

// maxKeys is the size at which a node is split. A change of one row copies a node on each level.
const maxKeys = 32

// node is either a leaf, with a value for each key, or an inner node, with one child more than keys. In an inner node,
// the keys under children[i] are less than keys[i], and those under children[i+1] are equal to it or greater.
type node struct {
	owner    *owner
	keys     []string // without spare capacity, they may be shared with the node that this one is a copy of
	values   []any
	children []*node
}

// owner is a writer. It changes its own nodes, and copies others. It must not write once its trees have been copied.
type owner struct {
	ascending bool // it mostly inserts keys in ascending order, as when a snapshot is loaded
}

// own returns n if the owner may change it, and otherwise a copy that it may change.
func (o *owner) own(n *node) *node {
	if n.owner == o {
		return n
	}
	// Most writes only replace a value, so the keys are shared. Without spare capacity, an insertion copies them.
	return &node{
		owner: o, keys: slices.Clip(n.keys), values: slices.Clone(n.values), children: slices.Clone(n.children),
	}
}

func (n *node) leaf() bool { return n.children == nil }

// search returns where a key is or belongs: its index in a leaf, or else a child's index.
func (n *node) search(key string) (i int, found bool) {
	// A binary search for the first key that is greater.
	for end := len(n.keys); i < end; {
		if mid := (i + end) / 2; n.keys[mid] <= key {
			i = mid + 1
		} else {
			end = mid
		}
	}
	if n.leaf() && i > 0 && n.keys[i-1] == key {
		return i - 1, true
	}
	return i, false
}

// get returns the value of a key, or nil.
func (t tree) get(key string) any {
	for n := t.root; n != nil; {
		switch i, found := n.search(key); {
		case found:
			return n.values[i]
		case n.leaf():
			return nil
		default:
			n = n.children[i]
		}
	}
	return nil
}

// last returns the value of the highest key, or nil.
func (t tree) last() any {
	n := t.root
	if n == nil {
		return nil
	}
	for !n.leaf() {
		n = n.children[len(n.children)-1]
	}
	return n.values[len(n.values)-1]
}

// ascend calls yield with the keys from one on, in order, until it returns false.
func (t tree) ascend(from string, yield func(key string, value any) bool) {
	if t.root != nil {
		t.root.ascend(from, yield)
	}
}

func (n *node) ascend(from string, yield func(string, any) bool) (more bool) {
	start := 0
	if from != "" {
		start, _ = n.search(from)
	}
	if n.leaf() {
		for i := start; i < len(n.values); i++ {
			if !yield(n.keys[i], n.values[i]) {
				return false
			}
		}
		return true
	}
	for i := start; i < len(n.children); i++ {
		if !n.children[i].ascend(from, yield) {
			return false
		}
		from = "" // all keys of the later children are greater
	}
	return true
}

// set sets a key to a value, which isn't nil, and returns the one before, or nil.
func (t *tree) set(o *owner, key string, value any) (old any) {
	if t.root == nil {
		t.root = &node{owner: o}
	}
	t.root = o.own(t.root)
	old = t.root.set(key, value)
	if old == nil {
		t.len++
	}
	if len(t.root.keys) == maxKeys {
		t.root = &node{owner: o, children: []*node{t.root}}
		t.root.split(0)
	}
	return old
}

func (n *node) set(key string, value any) (old any) {
	i, found := len(n.keys), false
	appends := n.owner.ascending && (i == 0 || key > n.keys[i-1]) // which saves the search
	if !appends {
		i, found = n.search(key)
	}
	switch {
	case found:
		old, n.values[i] = n.values[i], value
	case n.leaf():
		n.keys = slices.Insert(n.keys, i, key)
		n.values = slices.Insert(n.values, i, value)
	default:
		child := n.owner.own(n.children[i])
		n.children[i] = child
		old = child.set(key, value)
		if len(child.keys) == maxKeys {
			n.split(i)
		}
	}
	return old
}

// split splits the full child i of n. The halves never share an array, because each would then keep the rows in memory
// that the other has replaced.
func (n *node) split(i int) {
	left, right := n.children[i], &node{owner: n.owner}
	const half, last = maxKeys / 2, maxKeys - 1
	keys := left.keys
	separator := left.keys[half]
	switch {
	case !left.leaf(): // the middle key moves up to n
		left.keys, right.keys = slices.Clone(keys[:half]), slices.Clone(keys[half+1:])
		left.children, right.children = slices.Clone(left.children[:half+1]), slices.Clone(left.children[half+1:])
	case n.owner.ascending && i == len(n.keys): // the next keys go to the right, so the left one stays full
		separator = keys[last]
		right.keys = append(make([]string, 0, maxKeys), separator)
		right.values = append(make([]any, 0, maxKeys), left.values[last])
		left.keys = keys[:last]
		left.values = slices.Delete(left.values, last, maxKeys)
	default: // n gets a copy of the middle key
		left.keys, right.keys = slices.Clone(keys[:half]), slices.Clone(keys[half:])
		left.values, right.values = slices.Clone(left.values[:half]), slices.Clone(left.values[half:])
	}
	n.keys = slices.Insert(n.keys, i, separator)
	n.children = slices.Insert(n.children, i+1, right)
}

// delete removes a key, and returns its value, or nil.
func (t *tree) delete(o *owner, key string) (old any) {
	old = t.get(key)
	if old == nil {
		return nil
	}
	t.root = o.own(t.root).without(key)
	t.len--
	for t.root != nil && len(t.root.children) == 1 { // a root with one child is a needless level
		t.root = t.root.children[0]
	}
	return old
}

// without removes a key that n has, and returns n, or nil if that was its last one.
func (n *node) without(key string) *node {
	i, _ := n.search(key)
	if n.leaf() {
		n.values = slices.Delete(n.values, i, i+1)
		if len(n.values) == 0 {
			return nil
		}
		n.deleteKey(i)
		return n
	}

	n.children[i] = n.owner.own(n.children[i]).without(key)
	if n.children[i] != nil {
		return n
	}
	n.children = slices.Delete(n.children, i, i+1)
	if len(n.children) == 0 {
		return nil
	}
	n.deleteKey(max(i-1, 0)) // the separator before the child, or after it if it was the first one
	return n
}

// deleteKey removes keys[i]. It builds a new array, because another node may share the present one.
func (n *node) deleteKey(i int) { n.keys = slices.Concat(n.keys[:i], n.keys[i+1:]) }
