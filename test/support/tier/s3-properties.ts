/** The bucket and the access key of every S3 server that tests start. */
export const TEST_BUCKET = 'tier';
export const TEST_KEY_ID = 'test-key';
export const TEST_SECRET = 'test-secret-1234';

/** The properties of a broker whose tier is in {@link TEST_BUCKET} at `endpoint`. */
export function s3Properties(endpoint: string): Record<string, string> {
  return {
    'remote.log.storage.system.enable': 'true',
    'remote.log.storage.url': `s3://${TEST_BUCKET}`,
    'rsm.config.storage.s3.endpoint.url': endpoint,
    'rsm.config.storage.s3.region': 'us-east-1',
    'rsm.config.storage.aws.access.key.id': TEST_KEY_ID,
    'rsm.config.storage.aws.secret.access.key': TEST_SECRET,
  };
}
