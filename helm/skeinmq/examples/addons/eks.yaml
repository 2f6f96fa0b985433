# Amazon EKS: a Network Load Balancer that passes TLS and clients' addresses through, and backups without stored keys.
# It needs the AWS Load Balancer Controller.
listeners:
  mqtts:
    enabled: true
    options: {proxy_from: [10.0.0.0/22]} # the load balancer's subnets; anything in them can forge a client's address
    service:
      type: LoadBalancer
      loadBalancerClass: service.k8s.aws/nlb
      annotations:
        service.beta.kubernetes.io/aws-load-balancer-scheme: internet-facing
        service.beta.kubernetes.io/aws-load-balancer-nlb-target-type: ip
        service.beta.kubernetes.io/aws-load-balancer-proxy-protocol: "*"
        service.beta.kubernetes.io/aws-load-balancer-attributes: load_balancing.cross_zone.enabled=true
        # The default idle timeout is 350 s. The brokers' TCP keepalives come sooner; this also covers a listener that turns them off.
        service.beta.kubernetes.io/aws-load-balancer-listener-attributes.TCP-8883: tcp.idle_timeout.seconds=1800
auth:
  # For auth.serviceAccounts: `aws eks describe-cluster --name NAME --query cluster.identity.oidc.issuer`, with /keys appended.
  jwksUrl: https://oidc.eks.eu-central-1.amazonaws.com/id/CLUSTER_ID/keys
clientTls: {existingSecret: mq-tls}
drain: {preStopSeconds: 120} # the load balancer can take minutes to stop using a pod
backup:
  schedule: "17 3 * * *"
  s3: {url: "s3://backups/mq", region: eu-central-1, roleArn: "arn:aws:iam::111122223333:role/mq-backup"}
