# /etc/prometheus/node-exporter-web.yml on node2
tls_server_config:
  cert_file: /var/lib/rolekey/grants/metrics/cert.pem
  key_file: /var/lib/rolekey/grants/metrics/key.pem
  client_ca_file: /var/lib/rolekey/grants/metrics/ca.pem
  client_auth_type: RequireAndVerifyClientCert
