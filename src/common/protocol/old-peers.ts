import { ApiKeys } from './api-keys.ts';
import { ClaimVoterRequest } from './messages/30013-claim-voter.ts';

/* A cluster may mix this version with the last release and Apache Kafka. Older nodes are named, and still served. */

export const OLD_PEER_MESSAGE =
  'another node runs a version of Odradek before 0.3.0, which is too old to work beside this one. Upgrade that node now, ' +
  'or put 0.3.0 on all nodes first';

/** Judges the version of Odradek that a peer names in ApiVersions. The first releases name the version `1`. */
export function isOldVersion(version: string): boolean {
  return /^(1$|0\.[12]\.)/.test(version);
}

/** Judges the APIs that a node of Odradek serves. They do not show the version of a broker. */
export function isOldController(apis: ReadonlyMap<number, unknown>): boolean {
  return apis.has(ApiKeys.BROKER_HEARTBEAT) && !apis.has(ClaimVoterRequest.apiKey!);
}
