import { array, f, type Infer, message, struct } from '../schema.ts';

/** An Odradek-only API with which `odradek top` asks a broker for the recent traffic of clients, users and topics. */
export const DescribeTrafficRequest = message(
  'DescribeTrafficRequest',
  { kind: 'request', apiKey: 30_015, versions: '0', flexible: '0+', listeners: ['broker'] },
  {},
);

const BYTES = { bytesIn: f('float64', '0+'), bytesOut: f('float64', '0+') };
/** Produce, Fetch and ShareFetch requests. */
const REQUESTS = { requests: f('float64', '0+') };
/** The most bytes that a row lacks, or that a name without a row has. It is 0 unless there were too many names. */
const MISSED = { missedBytes: f('float64', '0+') };

export const DescribeTrafficResponse = message(
  'DescribeTrafficResponse',
  { kind: 'response', apiKey: 30_015, versions: '0', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    errorMessage: f('string', '0+', { nullable: '0+', default: null }),
    /** The time that all counts cover. It ends now. */
    windowMs: f('float64', '0+'),
    clients: f(
      struct('ClientTraffic', {
        /** CLUSTER_AUTHORIZATION_FAILED if the caller may not see clients and users. */
        errorCode: f('int16', '0+'),
        ...MISSED,
        rows: f(
          array(
            struct('ClientRow', {
              principal: f('string', '0+'),
              clientId: f('string', '0+'),
              ...BYTES,
              ...REQUESTS,
            }),
          ),
          '0+',
        ),
      }),
      '0+',
    ),
    users: f(
      struct('UserTraffic', {
        ...MISSED,
        rows: f(array(struct('UserRow', { principal: f('string', '0+'), ...BYTES, ...REQUESTS })), '0+'),
      }),
      '0+',
    ),
    /** Only the topics that the caller may describe. */
    topics: f(
      struct('TopicTraffic', {
        ...MISSED,
        rows: f(
          array(struct('TopicRow', { name: f('string', '0+', { entityType: 'topicName' }), ...BYTES })),
          '0+',
        ),
      }),
      '0+',
    ),
  },
);
export type DescribeTrafficResponse = Infer<typeof DescribeTrafficResponse>;

export const DESCRIBE_TRAFFIC = { request: DescribeTrafficRequest, response: DescribeTrafficResponse };
