#!/bin/bash
# Submits the generated manifest to a real API server on loopback, and lets its controller create the pods.
# No pod runs. Needs etcd, kube-apiserver, kube-controller-manager and kubectl, which .ci/install installs.
set -eu
W=${WALRAFT:-walraft} P=${PORT:-19200} pids=
dir=$(mktemp -d); cd "$dir"
trap 'kill -9 $pids; wait 2>/dev/null || true; rm -rf "$dir"' EXIT
eventually() { for _ in $(seq 120); do "$@" > /dev/null 2>&1 && return; sleep 2; done; tail -n 5 ./*.log >&2; return 1; }
etcd --data-dir etcd --unsafe-no-fsync --listen-client-urls http://127.0.0.1:$P --advertise-client-urls http://127.0.0.1:$P \
  --listen-peer-urls http://127.0.0.1:$((P+1)) --initial-advertise-peer-urls http://127.0.0.1:$((P+1)) \
  --initial-cluster default=http://127.0.0.1:$((P+1)) > etcd.log 2>&1 & pids=$!
openssl genrsa -out sa.key 2048 2> /dev/null
secret=$(openssl rand -hex 16); echo "$secret,admin,1,system:masters" > users.csv
kube-apiserver --etcd-servers http://127.0.0.1:$P --bind-address 127.0.0.1 --advertise-address 127.0.0.1 \
  --secure-port $((P+2)) --endpoint-reconciler-type none --cert-dir api --token-auth-file users.csv \
  --service-account-key-file sa.key --service-account-signing-key-file sa.key \
  --service-account-issuer https://127.0.0.1:$((P+2)) > api.log 2>&1 & pids="$pids $!"
eventually test -s api/apiserver.crt
export KUBECONFIG=$dir/config KUBECACHEDIR=$dir/cache XDG_CACHE_HOME=$dir/cache
cat > config <<END
{"apiVersion": "v1", "kind": "Config", "current-context": "t", "users": [{"name": "t", "user": {"token": "$secret"}}],
 "clusters": [{"name": "t", "cluster": {"server": "https://127.0.0.1:$((P+2))", "certificate-authority": "api/apiserver.crt"}}],
 "contexts": [{"name": "t", "context": {"cluster": "t", "user": "t"}}]}
END
eventually kubectl get namespace default
kubectl version || true
kube-controller-manager --kubeconfig config --secure-port 0 --leader-elect=false \
  --controllers statefulset,serviceaccount,disruption > controller.log 2>&1 & pids="$pids $!"
kubectl label namespace default pod-security.kubernetes.io/enforce=restricted pod-security.kubernetes.io/warn=restricted

openssl rand -hex 32 > token
echo AWS_REGION=us-east-1 > archive.env
for i in 0 1 2; do "$W" certs certs walraft-$i --host walraft-$i.walraft.default.svc --host walraft-client; done
"$W" service --kubernetes --image registry.example/walraft:test --memory 1GiB --token-file token --raft-tls certs \
  --archive s3://backups/prod > walraft.yaml
sed -n 's/^#   \(kubectl .*\)/\1/p' walraft.yaml | sh -e
eventually kubectl get pod walraft-0 walraft-1 walraft-2
kubectl get pods,pvc,pdb
openssl rand -hex 32 > secret
"$W" service --kubernetes --token-file token --cluster-secret-file secret --insecure http mysql --listen mysql=0.0.0.0:3306 |
  kubectl apply --dry-run=server --validate=strict --warnings-as-errors --filename -
echo "ok kubernetes"
