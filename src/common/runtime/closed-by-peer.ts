/** The client has closed a connection before its TLS handshake was complete. */
export class ClosedByPeerError extends Error {
  constructor() {
    super('the client closed the connection');
    this.name = 'ClosedByPeerError';
  }
}
