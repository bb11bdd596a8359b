/** Where what a client may do has another answer than Apache Kafka's. */
export interface AuthorizationDifference {
  /** The API's name without "Request"; after "Controller" if it is only so on the controller listener. */
  readonly api: string;
  /** Of the answer: lines of either side that match it are left out of the comparison. */
  readonly lines: RegExp;
  readonly reason: string;
}

const NOTHING_TO_SAY = /^responses\[.*\](\.partitions\[0\](\.(errorCode|acknowledgeErrorCode)=NONE)?)?$/;

export const AUTHORIZATION_DIFFERENCES: readonly AuthorizationDifference[] = [
  {
    api: 'DescribeUserScramCredentials',
    lines: /^results\[.*\](\.errorCode=CLUSTER_AUTHORIZATION_FAILED)?$/,
    reason: 'We name the users that the client has asked about; Apache Kafka leaves their names out.',
  },
  {
    api: 'ShareFetch',
    lines: NOTHING_TO_SAY,
    reason:
      'Apache Kafka leaves out a partition that it cannot load in time. share-fetch.check.ts compares the lists.',
  },
  {
    api: 'ShareAcknowledge',
    lines: NOTHING_TO_SAY,
    reason: 'Apache Kafka names partitions without acknowledgements only if others have some.',
  },
  {
    api: 'ControllerDescribeDelegationToken',
    lines: /^(errorCode=(NONE|UNKNOWN_SERVER_ERROR)|tokens\[.*\])$/,
    reason: 'Controllers of Apache Kafka advertise the API, and fail inside when it is asked for.',
  },
  {
    api: 'FetchSnapshot',
    lines: /^(errorCode=(NONE|UNKNOWN_SERVER_ERROR)|topics\[.*)$/,
    reason: 'Apache Kafka fails inside when it writes an answer with the error of a partition.',
  },
  {
    api: 'UpdateFeatures',
    lines: /^results\[.*\]/,
    reason: 'Below v2 we repeat the error for each feature; Apache Kafka only has that of the whole request.',
  },
];
