package task

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
)

func index(list []int) { _ = list[3] }

func TestContain(t *testing.T) {
	err := ContainFunc(func() { index(nil) })
	if err == nil || !strings.HasPrefix(err.Error(), "internal error in task/contain_test.go:10 < ") || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %v", err)
	}
	own := errors.New("own")
	if err := Contain(func() error { return own }); !errors.Is(err, own) {
		t.Errorf("got %v", err)
	}
}

// The other items are done, and the owner learns where the panic was.
func TestFanoutPassesPanicOn(t *testing.T) {
	var done atomic.Int32
	err := ContainFunc(func() {
		var all Fanout
		for i := range 5 {
			all.Go(func() {
				index(make([]int, 3+i))
				done.Add(1)
			})
		}
		all.Wait()
	})
	if done.Load() != 4 || err == nil || !strings.Contains(err.Error(), "in task/contain_test.go:10 < ") {
		t.Errorf("%d are done, %v", done.Load(), err)
	}
}
