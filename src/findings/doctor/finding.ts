/** What a check has found. */
export interface Finding {
  readonly check: 'name' | 'reachable' | 'tls' | 'protocol' | 'login' | 'advertised' | 'versions' | 'clock';
  /** `host:port`, or what else the check was about. */
  readonly target: string;
  readonly result: 'ok' | 'warning' | 'failed';
  readonly detail: string;
  /** What to do about it. */
  readonly advice?: string | undefined;
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
