# Prepares a machine before Ganeti runs on it. ADMIN_KEY is the path of the administrator's private
# key, and CLUSTER the line of /etc/hosts for Ganeti's master address.
set -euo pipefail

echo "$CLUSTER" >>/etc/hosts
install -d -m 700 /root/.ssh
(umask 077 && ssh-keygen -y -f "$ADMIN_KEY" >>/root/.ssh/authorized_keys)
# Otherwise most logins start root's service manager again.
install -D -m 644 /dev/null /var/lib/systemd/linger/root

cd /etc/ganeti/share/ganeti
sed -i -E 's/^(RPC_CONNECT_TIMEOUT|RPC_TMO_URGENT|TCP_PING_TIMEOUT|(LUXI|WCONFD)_DEF_(CTMO|RWTO)|_DAEMON_READY_TIMEOUT) = .*/\1 = 240/' \
	_constants.py bootstrap.py
sed -i s/-oConnectTimeout=10/-oConnectTimeout=240/ ssh.py
# Ganeti's verify requires this file, which a container may lack.
sed -i 's|os.path.isfile("/proc/sysrq-trigger")|True|' backend.py
python3 -m py_compile backend.py _constants.py bootstrap.py ssh.py

# An operating system for instances, which installs nothing.
mkdir -p /srv/ganeti/os/empty
cd /srv/ganeti/os/empty
echo 10 >ganeti_api_version
for script in create export import rename; do ln -s /bin/true "$script"; done
