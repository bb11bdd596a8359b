/** The connection counts of a listener. All except `connections` are totals since the node started. */
export interface ListenerCounts {
  /** Open connections whose TLS handshake, if there is one, is complete. */
  connections: number;
  created: number;
  closed: number;
  /** Logins by SASL, and handshakes of listeners with TLS. */
  successfulAuthentications: number;
  failedAuthentications: number;
  /** The time in ms for which `max.connection.creation.rate` has blocked new connections. */
  blockedMs: number;
}

export function newListenerCounts(): ListenerCounts {
  return {
    connections: 0,
    created: 0,
    closed: 0,
    successfulAuthentications: 0,
    failedAuthentications: 0,
    blockedMs: 0,
  };
}
