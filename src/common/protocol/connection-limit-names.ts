/** The limits on the connections of a node, as logs and DescribeHealth name them, and how each is raised. */
export const CONNECTION_LIMIT_ADVICE = {
  'max.connections': 'Raise max.connections.',
  'max.connections of the listener': 'Raise listener.name.<listener>.max.connections.',
  'max.connections.per.ip':
    'Raise max.connections.per.ip, or the entry of the address in max.connections.per.ip.overrides.',
  'open files':
    "Restart the node with a higher hard limit of open files: ulimit -n, LimitNOFILE of systemd, or a container's --ulimit nofile.",
  memory: 'Restart the node with more memory, or add brokers.',
} as const;

export type ConnectionLimitName = keyof typeof CONNECTION_LIMIT_ADVICE;
