/** The connections of a listener. All but the first count from the start of the node. */
export interface ListenerCounts {
  /** Open connections whose TLS handshake, if there is one, is complete. */
  connections: number;
  created: number;
  closed: number;
  /** Logins by SASL, and handshakes of listeners with TLS. */
  successfulAuthentications: number;
  failedAuthentications: number;
  /** For how long no connection was let in, because of `max.connection.creation.rate`, ms. */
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
