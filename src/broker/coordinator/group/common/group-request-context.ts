/** The sender of a request. */
export interface GroupRequestContext {
  readonly apiVersion: number;
  readonly clientId: string;
  /** As Kafka writes it into group records: `/` and the IP address. */
  readonly clientHost: string;
}
