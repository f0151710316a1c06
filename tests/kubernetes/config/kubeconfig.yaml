apiVersion: v1
kind: Config
current-context: test
contexts:
  - name: test
    context: {cluster: test, user: admin}
clusters:
  - name: test
    cluster: {server: "https://127.0.0.1:6443", certificate-authority: /run/certificate.pem}
users:
  - name: admin
    user: {client-certificate: /run/certificate.pem, client-key: /run/key.pem}
