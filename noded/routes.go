package noded

import (
	"net/http"

	"rolekey/internal/report/audit"
	"rolekey/rpc"
)

// routes registers the handlers of all RPC methods that noded serves to other nodes.
func (m *member) routes() {
	m.server.Handle(rpc.MethodVersion, m.serveVersion)
	m.server.Handle(rpc.MethodHealth, m.serveHealth)
	m.server.Handle(rpc.MethodMapPut, m.putMap)
	m.server.Handle(rpc.MethodBeaconPut, m.putBeacon)
	m.server.Handle(rpc.MethodMapGet, m.feed.ServeMap)
	m.server.Handle(rpc.MethodRosterGet, m.feed.ServeRoster)
	m.server.Handle(rpc.MethodState, m.serveState)
	m.server.Handle(rpc.MethodFacts, m.serveFacts)
	m.server.Handle(rpc.MethodKeyCreate, m.role.ServeCreate)
	m.server.Handle(rpc.MethodKeyDestroy, m.role.ServeDestroy)
	m.server.Handle(rpc.MethodCertPrepare, m.certs.ServePrepare)
	m.server.Handle(rpc.MethodCertInstall, m.certs.ServeInstall)
	m.server.Handle(rpc.MethodRepair, m.repair)
	m.server.Handle(rpc.MethodHooks, m.hooks.Serve)
	m.server.Handle(rpc.MethodSSHProbe, m.reach.ServeLogins)
	m.server.Handle(rpc.MethodSSHSettle, m.awaitSSHLogins)
	m.server.Handle(rpc.MethodSSHJudge, m.serveSSHJudge)
	m.server.Handle(rpc.MethodRootKeys, m.serveRootKeys)
	m.server.Handle(rpc.MethodDisableLines, m.serveDisableLines)
	m.server.Handle(rpc.MethodAccess, m.serveAccess)
	m.server.Handle(rpc.MethodAccessSought, m.serveAccessSought)
	m.server.Handle(rpc.MethodKeyLogins, m.serveKeyLogins)
	m.server.Handle(rpc.MethodRootKeysSought, m.serveRootKeysSought)
	m.server.Handle(rpc.MethodMachineKeys, m.newMachineKeysHandler())
	m.server.Handle(rpc.MethodKillLeftovers, m.serveKillLeftovers)
	m.server.Handle(rpc.MethodGrantsSettle, m.awaitGrants)
	m.server.Handle(rpc.MethodOverruled, m.overruled.ServeClaim)
	m.server.Handle(rpc.MethodOverruledProof, m.overruled.ServeProof)
	m.server.Handle(rpc.MethodAuditSearch, m.serveAuditSearch)
	m.server.Handle(rpc.MethodAuditAccess, m.serveAuditAccess)
	m.server.Handle(rpc.MethodProbe, m.reach.ServeForbidden)
}

// localRoutes returns the handler for noded's unix socket, which serves the local administrator and
// masterd.
func (d *Daemon) localRoutes() http.Handler {
	mux := http.NewServeMux()
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalInit, audited(d, audit.ClusterInit, withMembershipLock(d, "initializing", d.entry.Init)))
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalJoin, audited(d, audit.ClusterJoin, withMembershipLock(d, "joining", d.join)))
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalLeave, audited(d, audit.ClusterLeave, withMembershipLock(d, "", d.leaveCluster)))
	rpc.HandleLocal(mux, http.MethodGet, rpc.LocalLeave, d.previewLeave)
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalTrust, audited(d, audit.MapTrusted, d.serveTrust))
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalEvict, audited(d, audit.Evict, d.serveEvict))
	rpc.HandleLocal(mux, http.MethodGet, rpc.LocalEvict, d.serveEvicted)
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalDeny, audited(d, audit.Deny, d.serveDeny))
	rpc.HandleLocal(mux, http.MethodGet, rpc.LocalDeny, d.serveDenied)
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalRecover, d.serveRecover)
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalRestore, d.serveRestore)
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalPeers, d.servePeers)
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalSSH, d.serveSSHWay)
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalAuthorizedKeys, d.serveAuthorizedKeys)
	rpc.HandleLocal(mux, http.MethodGet, rpc.LocalStatus, d.serveStatus)
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalCheck, d.serveCheck)
	rpc.HandleLocal(mux, http.MethodPost, rpc.ProbePath, d.serveProbe)
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalRootKeys, d.serveLocalRootKeys)
	rpc.HandleLocal(mux, http.MethodGet, rpc.LocalView, d.serveView)
	rpc.HandleLocal(mux, http.MethodPost, rpc.LocalAuditComplete, d.serveAuditComplete)
	return mux
}
