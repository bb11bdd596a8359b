import { array, f, message, struct, type Infer } from '../schema.ts';

/**
 * An Odradek-only API that `odradek why` uses to read a broker's cause journal. Its key is far above Apache Kafka's.
 * ApiVersions lists it only for clients that call themselves `odradek`: some others fail on an unknown key.
 */
export const DescribeCausesRequest = message(
  'DescribeCausesRequest',
  { kind: 'request', apiKey: 30_000, versions: '0', flexible: '0+', listeners: ['broker'] },
  {
    /** `topic`, `group`, `quota` or `broker`. */
    subjectType: f('string', '0+'),
    /** Null for all subjects of the type. */
    subjectName: f('string', '0+', { nullable: '0+', default: null }),
  },
);
export type DescribeCausesRequest = Infer<typeof DescribeCausesRequest>;

export const DescribeCausesResponse = message(
  'DescribeCausesResponse',
  { kind: 'response', apiKey: 30_000, versions: '0', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    errorMessage: f('string', '0+', { nullable: '0+', default: null }),
    /** The broker's current time, in ms since the epoch. */
    brokerTimestamp: f('int64', '0+'),
    /** When the journal begins: the start of the broker, ms since the epoch. */
    sinceTimestamp: f('int64', '0+'),
    causes: f(
      array(
        struct('Cause', {
          subjectName: f('string', '0+'),
          timestamp: f('int64', '0+'),
          message: f('string', '0+'),
          details: f(
            array(struct('CauseDetail', { name: f('string', '0+'), value: f('string', '0+') })),
            '0+',
          ),
        }),
      ),
      '0+',
    ),
    /** The version of Odradek that the broker runs. */
    softwareVersion: f('string', '0+', { tag: 0, tagged: '0+', ignorable: true }),
    /** `native`, or the codecs that run without native code, with commas between. */
    codecs: f('string', '0+', { tag: 1, tagged: '0+', ignorable: true }),
  },
);
export type DescribeCausesResponse = Infer<typeof DescribeCausesResponse>;

export const DESCRIBE_CAUSES = { request: DescribeCausesRequest, response: DescribeCausesResponse };
