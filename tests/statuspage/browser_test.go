package statuspage

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/performance"
	"github.com/chromedp/chromedp"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/suite"
)

// limit is the time limit of all waits. It is long enough for a busy machine.
const limit = 60 * time.Second

// browser is a tab of chromium.
type browser struct {
	t   *testing.T
	ctx context.Context
}

// open starts chromium with an empty profile.
func open(t *testing.T, also ...chromedp.ExecAllocatorOption) *browser {
	t.Helper()
	suite.Require(t, suite.Systems)
	path, err := exec.LookPath("chromium")
	if err != nil {
		suite.ReportMissing(t, "%v", err)
	}
	// The profile is chromedp's own, because only then does it end the children that outlive chromium
	// and write there. ctx limits the start.
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.StartTimeout(0), chromedp.Env("TMPDIR="+t.TempDir()),
		chromedp.DisableGPU, chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true))
	if os.Getuid() == 0 { // chromium refuses root otherwise
		options = append(options, chromedp.NoSandbox)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 4*limit)
	t.Cleanup(cancel)
	ctx, end := chromedp.NewExecAllocator(ctx, append(options, also...)...)
	t.Cleanup(end)
	ctx, end = chromedp.NewContext(ctx)
	t.Cleanup(end)
	b := &browser{t, ctx}
	b.do(chromedp.EmulateViewport(1440, 900))
	return b
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	if err := chromedp.Do(b.ctx, steps...); err != nil {
		b.t.Fatal(err)
	}
}

// ask returns the value of an expression in the page.
func ask[T any](b *browser, expression string) T {
	b.t.Helper()
	v, err := chromedp.Run(b.ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		b.t.Fatalf("%s: %v", expression, err)
	}
	return v
}

// until waits until an expression in the page is true.
func (b *browser) until(what, expression string) {
	b.t.Helper()
	_, err := kit.Until(b.ctx, limit, func(ctx context.Context) error {
		yes, err := chromedp.Run(ctx, chromedp.Evaluate[bool](`(() => { try { return Boolean(`+expression+`); } catch { return false; } })()`))
		if err == nil && !yes {
			err = errors.New("it is not so")
		}
		return err
	})
	if err != nil {
		b.t.Fatalf("wait until %s: %v; the page says:\n%s", what, err, b.text("body"))
	}
}

// text returns the text of an element, as a person sees it.
func (b *browser) text(selector string) string {
	b.t.Helper()
	return ask[string](b, `document.querySelector("`+selector+`").innerText`)
}

// shot keeps a picture of the page in the folder that ROLEKEY_SHOTS names.
func (b *browser) shot(name string) {
	b.t.Helper()
	dir := os.Getenv("ROLEKEY_SHOTS")
	if dir == "" {
		return
	}
	png, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
	if err != nil {
		b.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, name+".png"), png, 0o600); err != nil {
		b.t.Fatal(err)
	}
}

// dark makes the browser prefer dark colours, or light ones.
func (b *browser) dark(yes bool) {
	b.t.Helper()
	scheme := map[bool]string{true: "dark", false: "light"}[yes]
	media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
	if _, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, media); err != nil {
		b.t.Fatal(err)
	}
}

// readProcessorTime returns a counter of the time that the page's thread has run. Other programs
// on the machine do not add to it.
func (b *browser) readProcessorTime() time.Duration {
	b.t.Helper()
	if _, err := chromedp.Call(b.ctx, performance.Enable, performance.EnableParams{}); err != nil {
		b.t.Fatal(err)
	}
	reply, err := chromedp.Call(b.ctx, performance.GetMetrics, cdp.Empty{})
	for _, m := range reply.Metrics {
		if m.Name == "ThreadTime" {
			return time.Duration(m.Value * float64(time.Second))
		}
	}
	b.t.Fatal("the browser reports no ThreadTime:", err)
	return 0
}
