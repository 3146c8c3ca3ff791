package tests

import "testing"

func TestWhy(t *testing.T) {
	t.Parallel()
	for _, c := range situations {
		t.Run(c.name, func(t *testing.T) { c.happen(shared(t)) })
	}
}
