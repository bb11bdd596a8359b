import { array, f, message } from '../schema.ts';

/** An Odradek-only API with which `odradek log-dir clean` removes stray replicas and set-aside files. */
export const RemoveKeptFilesRequest = message(
  'RemoveKeptFilesRequest',
  { kind: 'request', apiKey: 30_004, versions: '0', flexible: '0+', listeners: ['broker'] },
  {
    /** Paths from `kept` in DescribeLogDirs. The broker ignores all others, so a request may be repeated. */
    paths: f(array('string'), '0+'),
  },
);

export const RemoveKeptFilesResponse = message(
  'RemoveKeptFilesResponse',
  { kind: 'response', apiKey: 30_004, versions: '0', flexible: '0+' },
  {
    throttleTimeMs: f('int32', '0+'),
    errorCode: f('int16', '0+'),
    errorMessage: f('string', '0+', { nullable: '0+', default: null }),
  },
);

export const REMOVE_KEPT_FILES = { request: RemoveKeptFilesRequest, response: RemoveKeptFilesResponse };
