/** The client of a request, as far as its rights and the audit log depend on it. Each request has its own object. */
export interface Requester {
  readonly apiKey: number;
  /** As the client sent it: null, empty or any text. */
  readonly clientId: string | null;
  /** `User:name`, or `User:ANONYMOUS` for an unauthenticated client. */
  readonly principal: string;
  /** The groups that `principal.module` has given the client. */
  readonly groups?: readonly string[] | undefined;
  /** The client's IP address. */
  readonly clientAddress: string;
}
