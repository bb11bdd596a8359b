import { f, type Infer, message } from '../schema.ts';

/**
 * An Odradek-only API with which a voter that may be a copy asks another voter whether its id is in use. It changes
 * nothing in the quorum, and is repeated until the sender knows.
 */
export const ClaimVoterRequest = message(
  'ClaimVoterRequest',
  { kind: 'request', apiKey: 30_013, versions: '0', flexible: '0+', listeners: ['controller'] },
  {
    clusterId: f('string', '0+'),
    voterId: f('int32', '0+', { entityType: 'brokerId' }),
    incarnationId: f('uuid', '0+'),
  },
);
export type ClaimVoterRequest = Infer<typeof ClaimVoterRequest>;

/** Neither flag is set while the asked voter cannot tell. */
export const ClaimVoterResponse = message(
  'ClaimVoterResponse',
  { kind: 'response', apiKey: 30_013, versions: '0', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    /** Another process has acted as this voter since the sender first asked. */
    isTaken: f('bool', '0+'),
    /** No process has acted as this voter for a fetch timeout, and the asked voter would have noticed it. */
    isFree: f('bool', '0+'),
  },
);
export type ClaimVoterResponse = Infer<typeof ClaimVoterResponse>;

export const CLAIM_VOTER = { request: ClaimVoterRequest, response: ClaimVoterResponse };
