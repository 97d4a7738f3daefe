package services

import (
	"fmt"
	"path/filepath"
	"sync"
	"testing"
)

// BenchmarkRevocation has one file change in many grants at once, on a disk.
func BenchmarkRevocation(b *testing.B) {
	for _, grants := range []int{1, 10, 200} {
		b.Run(fmt.Sprint(grants), func(b *testing.B) {
			s, err := OpenStore(StoreConfig{Dir: filepath.Join(b.TempDir(), "grants")})
			if err != nil {
				b.Fatal(err)
			}
			all := func(crl int) {
				var running sync.WaitGroup
				for i := range grants {
					running.Go(func() {
						f := files("cert.pem=1", "key.pem=1", "both.pem=1", "ca.pem=1", fmt.Sprintf("crl.pem=%d", crl))
						if _, err := s.Put(fmt.Sprintf("g%d", i), "", f); err != nil {
							b.Error(err)
						}
					})
				}
				running.Wait()
			}
			all(-1)
			for n := 0; b.Loop(); n++ {
				all(n)
			}
		})
	}
}
