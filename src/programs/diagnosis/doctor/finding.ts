import type { ConnectionFailure } from '../../../common/client/connection/connection-error.ts';

/** The result of one check. */
export interface Finding {
  readonly check:
    | 'name'
    | 'reachable'
    | 'tls'
    | 'protocol'
    | 'login'
    | 'advertised'
    | 'versions'
    | 'clock'
    | 'codecs'
    | 'mirroring';
  /** The subject of the check, usually `host:port`. */
  readonly target: string;
  readonly result: 'ok' | 'warning' | 'failed';
  readonly detail: string;
  /** The cause, if the check has failed with the error of a connection. */
  readonly failure?: ConnectionFailure;
  /** How to fix the problem. */
  readonly advice?: string | undefined;
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
