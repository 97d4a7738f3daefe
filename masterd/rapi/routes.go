package rapi

import (
	"errors"
	"net/http"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/internal/ops"
)

// route binds an HTTP method and path to a handler. op holds the requirements for calling it. For a
// read, the only requirement is op.Permission.
type route struct {
	verb, path string
	do         handler
	op         ops.Info
}

// The requirements for read-only routes, one for each permission level.
var (
	forReaders = ops.Info{Needs: ops.Needs{Permission: cluster.PermissionRead}, OverRAPI: true}
	forWriters = ops.Info{Needs: ops.Needs{Permission: cluster.PermissionWrite}, OverRAPI: true}
	forAdmins  = ops.Info{Needs: ops.Needs{Permission: cluster.PermissionAdmin}, OverRAPI: true}
)

// serveRequest checks that the caller may request the route's operation, and then calls the handler.
func (rt route) serveRequest(r *http.Request) (any, error) {
	if err := checkCaller(r, rt.op); err != nil {
		return nil, err
	}
	out, err := rt.do(r)
	if invalid, ok := errors.AsType[*ops.InputError](err); ok {
		return nil, badRequest(invalid.Error())
	}
	return out, err
}

// listRoutes lists all paths that need a login.
func (a *api) listRoutes() []route {
	return slices.Concat(a.listClusterRoutes(), a.listNodeRoutes(), a.listJobRoutes(), a.listAccessRoutes(), a.listGrantRoutes(), a.listGanetiRoutes())
}

func (a *api) listClusterRoutes() []route {
	return []route{
		{"GET", "/", answerNull, forReaders},
		{"GET", "/2", answerNull, forReaders},
		{"GET", "/version", func(*http.Request) (any, error) { return 2, nil }, forReaders},
		{"GET", "/2/features", func(*http.Request) (any, error) { return features, nil }, forReaders},
		{"GET", "/2/openapi.yaml", openAPI, forReaders},
		{"GET", "/2/info", a.getInfo, forReaders},
		{"PUT", "/2/modify", a.modifyCluster, ops.ClusterSetParams.Info},
		{"PUT", "/2/name", a.renameCluster, ops.ClusterRename.Info},
		{"GET", "/2/tags", a.getClusterTags, forReaders},
		{"PUT", "/2/tags", a.changeClusterTags, ops.TagsSet.Info},
		{"DELETE", "/2/tags", a.changeClusterTags, ops.TagsDel.Info},
		{"PUT", "/2/redistribute-config", a.redistributeConfig, ops.ClusterRedistConf.Info},
		{"GET", "/2/query/{what}", a.runQuery, forReaders},
		{"PUT", "/2/query/{what}", a.runQuery, forReaders},
		{"GET", "/2/query/{what}/fields", a.listQueryFields, forReaders},
		{"GET", "/2/status", a.getStatus, forReaders},
		{"GET", "/2/map", a.getMap, forReaders},
		{"POST", "/2/verify", a.verifyCluster, ops.ClusterVerify.Info},
		{"POST", "/2/failover", a.failOverMaster, ops.MasterFailover.Info},
		{"GET", "/2/audit", a.readAuditLog, forAdmins},
		{"GET", "/2/renew-crypto", a.listRenewals, forReaders},
		{"PUT", "/2/renew-crypto", a.renewCrypto, ops.ClusterRenewCrypto.Info},
		{"PUT", "/2/rapi-certificate", a.setRAPICertificate, ops.RAPICertSet.Info},
		{"PUT", "/2/lock", a.setLock, ops.ClusterLock.Info},
		{"POST", "/2/lock/proof", a.makeLockProof, ops.LockProof.Info},
	}
}

func (a *api) listNodeRoutes() []route {
	const node = "/2/nodes/{node}"
	return []route{
		{"GET", "/2/nodes", a.listNodes, forReaders},
		{"GET", node, a.getNode, forReaders},
		{"DELETE", node, a.removeNode, ops.NodeRemove.Info},
		{"GET", node + "/role", a.getRole, forReaders},
		{"PUT", node + "/role", a.setRole, ops.NodeSetParams.Info},
		{"POST", node + "/modify", a.modifyNode, ops.NodeSetParams.Info},
		{"POST", node + "/rename", a.renameNode, ops.NodeRename.Info},
		{"POST", node + "/readd", a.readdNode, ops.NodeReadd.Info},
		{"POST", node + "/host-keys", a.acceptHostKeys, ops.NodeAcceptHostKeys.Info},
		{"GET", node + "/tags", a.getNodeTags, forReaders},
		{"PUT", node + "/tags", a.changeNodeTags, ops.TagsSet.Info},
		{"DELETE", node + "/tags", a.changeNodeTags, ops.TagsDel.Info},
		{"GET", node + "/state", a.inspectNode, forReaders},
		{"GET", node + "/details", a.getNodeDetails, forReaders},
		{"GET", node + "/root-access", a.getRootAccess, forAdmins},
		{"GET", node + "/authorized-keys", a.exportAuthorizedKeys, forAdmins},
		{"GET", "/2/admissions", a.listAdmissions, forAdmins},
		{"POST", "/2/admissions", a.createAdmission, ops.AdmissionCreate.Info},
		{"DELETE", "/2/admissions/{id}", a.revokeAdmission, ops.AdmissionRevoke.Info},
	}
}

func (a *api) listJobRoutes() []route {
	const job = "/2/jobs/{job:[0-9]{1,18}}"
	return []route{
		{"GET", "/2/queue", a.getQueue, forReaders},
		{"PUT", "/2/queue", a.drainQueue, ops.QueueDrain.Info},
		{"GET", "/2/jobs", a.listJobs, forReaders},
		{"GET", job, a.getJob, forReaders},
		{"GET", job + "/wait", a.awaitJobChange, forWriters},
		{"DELETE", job, a.cancelJob, ops.JobCancel.Info},
		{"POST", "/2/jobs/archive", a.archiveJobs, ops.JobArchive.Info},
	}
}

// listAccessRoutes returns the routes for managing who may use the API or log in to the nodes.
func (a *api) listAccessRoutes() []route {
	const user, person = "/2/users/{name}", "/2/administrators/{name}"
	return []route{
		{"GET", "/2/suspended", a.listSuspended, forAdmins},
		{"POST", "/2/suspended/confirm", a.confirmSuspended, ops.SuspendedConfirm.Info},
		{"GET", "/2/users", a.listUsers, forAdmins},
		{"PUT", user, a.setUser, ops.UserSet.Info},
		{"DELETE", user, a.removeUser, ops.UserRemove.Info},
		{"GET", "/2/administrators", a.listAdministrators, forAdmins},
		{"PUT", person, a.setAdministrator, ops.AdminCertIssue.Info},
		{"DELETE", person, a.removeAdministrator, ops.ClusterAdmin.Info},
		{"GET", person + "/scope", a.getScope, forAdmins},
		{"PUT", person + "/access", a.changeAccess, ops.ClusterAdmin.Info},
		{"DELETE", person + "/access", a.removeAccess, ops.ClusterAdmin.Info},
		{"GET", teamPath, a.exportTeam, forAdmins},
		{"PUT", teamPath, a.applyTeam, ops.ClusterAdminApply.Info},
		{"GET", "/2/ssh-hosts", a.listSSHHosts, forReaders},
		{"GET", "/2/sessions", a.serveSessions, forAdmins},
		{"GET", "/2/root-keys", a.listRootKeys, forAdmins},
		{"GET", "/2/authorized-keys", a.exportAuthorizedKeys, forAdmins},
		{"GET", "/2/remaining", a.listRemaining, forReaders},
		{"POST", "/2/remaining/dismiss", a.dismissRemaining, ops.RemainingDismiss.Info},
	}
}

// listGrantRoutes returns the routes for grants, which give certificates, secrets and files to
// services, and certificates to people.
func (a *api) listGrantRoutes() []route {
	const value, certificate = "/2/grants/values/{kind:secret|file}/{name}", "/2/grants/certificates/{grant}"
	return []route{
		{"GET", "/2/grants", a.getGrants, forReaders},
		{"PUT", "/2/grants", a.putGrants, ops.GrantsApply.Info},
		{"POST", "/2/grants/confirm", a.confirmGrants, ops.GrantsConfirm.Info},
		{"POST", "/2/grants/renew", a.renewGrant, ops.GrantRenew.Info},
		{"POST", "/2/grants/allow-restart", a.allowRestart, ops.RestartAllow.Info},
		{"GET", "/2/grants/status", a.getGrantsStatus, forReaders},
		{"GET", value, a.getGrantFile, forReaders},
		{"PUT", value, a.putGrantValue, ops.GrantValueSet.Info},
		{"DELETE", value, a.removeGrantValue, ops.GrantValueRemove.Info},
		{"GET", certificate, a.checkPersonCertificate, forReaders},
		{"POST", certificate, a.issuePersonCertificate, ops.PersonCertIssue.Info},
	}
}
