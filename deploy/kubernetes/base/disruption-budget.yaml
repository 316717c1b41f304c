apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: seats
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: seats}
