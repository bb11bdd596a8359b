/** One way to run the whole move. */
export interface Scenario {
  readonly version: '4.4.0' | '3.9.1';
  readonly voters: 'static' | 'dynamic';
  readonly controllers: 'combined' | 'separate';
  readonly signal: 'TERM' | 'KILL';
  /** `secured`: SCRAM over TLS for clients, and certificates between nodes. Both kinds have ACLs. */
  readonly security: 'plain' | 'secured';
}

/** Two scenarios that cover both values of each axis between them. */
export const QUICK_SCENARIOS: readonly Scenario[] = [
  { version: '4.4.0', voters: 'dynamic', controllers: 'combined', signal: 'KILL', security: 'secured' },
  { version: '3.9.1', voters: 'static', controllers: 'separate', signal: 'TERM', security: 'plain' },
];

/** All 16 combinations of the first four axes. Half of them are secured, with both values of each axis. */
export const ALL_SCENARIOS: readonly Scenario[] = Array.from({ length: 16 }, (_, bits) => ({
  version: bits & 8 ? '3.9.1' : '4.4.0',
  voters: bits & 4 ? 'static' : 'dynamic',
  controllers: bits & 2 ? 'separate' : 'combined',
  signal: bits & 1 ? 'TERM' : 'KILL',
  security: ((bits >> 3) ^ (bits >> 2) ^ (bits >> 1)) & 1 ? 'plain' : 'secured',
}));

/** The kinds of group that the version has. With 3.9, Kafka Streams uses a classic group. */
export function groupKindsOf({ version }: Scenario): string[] {
  return version === '4.4.0' ? ['classic', 'consumer', 'share', 'streams'] : ['classic'];
}
