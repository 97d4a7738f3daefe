package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"rolekey/cluster"
	"rolekey/internal/buildinfo"
	"rolekey/tools/ganeti"
)

const (
	// protocol is the version of the protocol between Remote and ServeCall. It changes when the meaning
	// of a call changes. Rolekey releases with the same protocol version work together.
	protocol = 1

	// answerPrefix marks the output line that contains ServeCall's reply. The marker is needed because
	// root's login shell may print other lines.
	answerPrefix = "\nrolekey-answer "
)

// method identifies a method of ganeti.Machine in a remote call.
type method string

const (
	inspect           method = "inspect"
	readConfig        method = "read-config"
	runRolekey        method = "run-rolekey"
	prepareJoin       method = "prepare-join"
	offerOwnKey       method = "offer-own-key"
	install           method = "install"
	pinHostKeys       method = "pin-host-keys"
	uninstall         method = "uninstall"
	proveLogins       method = "prove-logins"
	retireKeys        method = "retire-keys"
	ensureKeys        method = "ensure-keys"
	restoreKeys       method = "restore-keys"
	setModifySSHSetup method = "set-modify-ssh-setup"
	predictPins       method = "predict-pins"
	askSSHD           method = "ask-sshd"
	storeRecord       method = "store-record"
	clearRecord       method = "clear-record"
	restoreRetired    method = "restore-retired"
)

func (m method) chooseTimeout() time.Duration {
	if m == runRolekey || m == proveLogins || m == setModifySSHSetup {
		return longCall
	}
	return shortCall
}

// request is the JSON form of a remote call. It has fields for the arguments of all methods, and each
// method uses only its own.
type request struct {
	Protocol     int                `json:"protocol"`
	Method       method             `json:"method"`
	Input        []byte             `json:"input,omitzero"`
	Args         []string           `json:"args,omitzero"`
	Value        bool               `json:"value,omitzero"`
	Mode         cluster.GanetiMode `json:"mode,omitzero"`
	With         ganeti.KeyOwner    `json:"with,omitzero"`
	To           []ganeti.Node      `json:"to,omitzero"`
	Fingerprints []string           `json:"fingerprints,omitzero"`
	KeyType      string             `json:"key_type,omitzero"`
	KeyBits      int                `json:"key_bits,omitzero"`
	Restoration  ganeti.Restoration `json:"restoration,omitzero"`
	Offer        []cluster.SSHKey   `json:"offer,omitzero"`
	Record       ganeti.Record      `json:"record,omitzero"`
}

// answer is the JSON reply to a remote call. It has fields for the results of all methods, and each
// method sets only its own.
type answer struct {
	Version     string                `json:"version"` // Rolekey version of the replying node
	Unsupported bool                  `json:"unsupported,omitzero"`
	Error       string                `json:"error,omitzero"`
	Facts       ganeti.Facts          `json:"facts,omitzero"`
	Config      ganeti.Config         `json:"config,omitzero"`
	Result      ganeti.Result         `json:"result,omitzero"`
	Failures    []ganeti.LoginFailure `json:"failures,omitzero"`
	Keys        ganeti.OwnKeys        `json:"keys,omitzero"`
	Obstacles   []ganeti.Obstacle     `json:"obstacles,omitzero"`
	Accepted    map[string]bool       `json:"accepted,omitzero"`
}

// ServeCall is the server side of a Remote. It reads one request, executes the request on machine m,
// and writes the reply. An error from m is sent in the reply rather than returned. ServeCall's own
// errors do not quote the request, which may contain a join token.
func ServeCall(ctx context.Context, m ganeti.Machine, in io.Reader, out io.Writer) error {
	var q request
	if err := json.NewDecoder(io.LimitReader(in, maxOutput)).Decode(&q); err != nil {
		return errors.New("standard input has no valid call; only \"rolekey ganeti\" on another node runs this command")
	}

	ctx, cancel := context.WithTimeout(ctx, q.Method.chooseTimeout())
	defer cancel()
	a, err := dispatchCall(ctx, m, q)
	if err != nil {
		a = answer{Error: err.Error()}
	}

	a.Version = buildinfo.Version()
	text, err := json.Marshal(a)
	if err == nil {
		_, err = fmt.Fprintf(out, "%s%s\n", answerPrefix, text)
	}
	return err
}

func dispatchCall(ctx context.Context, m ganeti.Machine, q request) (a answer, err error) {
	if q.Protocol != protocol {
		return answer{Unsupported: true}, nil
	}

	switch q.Method {
	case inspect:
		a.Facts, err = m.Inspect(ctx)
	case readConfig:
		a.Config, err = m.ReadConfig(ctx)
	case runRolekey:
		a.Result, err = m.RunRolekey(ctx, q.Input, q.Args...)
	case prepareJoin:
		err = m.PrepareJoin(ctx)
	case offerOwnKey:
		err = m.OfferOwnKey(ctx, q.Value)
	case install:
		err = m.Install(ctx, q.Mode)
	case pinHostKeys:
		err = m.PinHostKeys(ctx)
	case uninstall:
		err = m.Uninstall(ctx)
	case proveLogins:
		a.Failures, err = m.ProveLogins(ctx, q.With, q.To)
	case retireKeys:
		err = m.RetireKeys(ctx, q.Fingerprints)
	case ensureKeys:
		a.Keys, err = m.EnsureKeys(ctx, q.KeyType, q.KeyBits)
	case restoreKeys:
		err = m.RestoreKeys(ctx, q.Restoration)
	case setModifySSHSetup:
		err = m.SetModifySSHSetup(ctx, q.Value)
	case predictPins:
		a.Obstacles, err = m.PredictPins(ctx)
	case askSSHD:
		a.Accepted, err = m.AskSSHD(ctx, q.Offer)
	case storeRecord:
		err = m.StoreRecord(ctx, q.Record)
	case clearRecord:
		err = m.ClearRecord(ctx)
	case restoreRetired:
		err = m.RestoreRetired(ctx)
	default:
		a.Unsupported = true
	}
	return a, err
}
