# Callers use this service, which leads only to pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: seats
spec:
  selector: {app.kubernetes.io/name: seats}
  ports:
    - {name: https, port: 8000}
---
# The pods find each other through this service. They have to do so before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: seats-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: seats}
  ports:
    - {name: raft, port: 7000}
    - {name: https, port: 8000}
