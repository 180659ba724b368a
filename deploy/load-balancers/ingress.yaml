# Ingress for the controller ingress-nginx, in front of the service `rookery` of ../kubernetes/rookery.yaml.
# It carries no datagrams: that file shows the UDP port that each pod needs for them.
# The controller replaces a client's X-Forwarded-For and X-Forwarded-Proto, which nodes believe, unless its ConfigMap has
# `use-forwarded-headers`. Set that only if nothing but a proxy that sets both can reach the controller.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: rookery
  annotations:
    # For deploys and mods. A node limits the size of each body, so the controller stores none. An answer may take 300 s.
    nginx.ingress.kubernetes.io/proxy-body-size: "0"
    nginx.ingress.kubernetes.io/proxy-request-buffering: "off"
    nginx.ingress.kubernetes.io/proxy-read-timeout: "310"
    # Sockets: a node pings every 15 s.
    nginx.ingress.kubernetes.io/proxy-send-timeout: "60"
    # A cookie of the controller's own. Or, spread by the player from `?player=` of the URL:
    #   nginx.ingress.kubernetes.io/upstream-hash-by: "$arg_player"
    nginx.ingress.kubernetes.io/affinity: cookie
    nginx.ingress.kubernetes.io/affinity-mode: balanced
    nginx.ingress.kubernetes.io/session-cookie-name: rookery_ingress
spec:
  ingressClassName: nginx
  tls:
    - hosts: [play.example.net]
      secretName: play-example-net
  rules:
    - host: play.example.net
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: rookery
                port: {name: client}
