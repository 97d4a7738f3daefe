<!-- add to <Service> in /etc/tomcat10/server.xml on node2 -->
<Connector port="9443" SSLEnabled="true" scheme="https" secure="true">
  <SSLHostConfig certificateVerification="required"
      truststoreFile="/var/lib/rolekey/grants/tomcat/trust.p12"
      certificateRevocationListFile="/var/lib/rolekey/grants/tomcat/crl.pem">
    <Certificate certificateKeystoreFile="/var/lib/rolekey/grants/tomcat/bundle.p12"
        certificateKeystorePassword="changeit"/>
  </SSLHostConfig>
</Connector>
