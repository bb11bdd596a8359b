/** Where a figure is shown. PERFORMANCE.md has all headlines; the README and its chart have those that name them. */
export type Place = 'performance' | 'readme' | 'chart';

/** The cases of docs/reference/PERFORMANCE.md, and their figures. */
export const HEADLINES: readonly (readonly [
  name: string,
  label: string,
  figures: Record<string, readonly Place[]>,
])[] = [
  [
    'production',
    'production traffic',
    {
      'broker CPU': ['readme', 'chart'],
      'end-to-end p99': ['readme', 'chart'],
      'end-to-end p99.9': [],
      'resident memory': ['readme', 'chart'],
    },
  ],
  ['sustained-produce', 'sustained writes', { throughput: ['readme'], 'broker CPU': [] }],
  [
    'volume-new-replica',
    'live traffic beside new replicas, on a cloud volume',
    { 'live p99': ['readme'], 'rate of the backlog': [] },
  ],
  [
    'start',
    'start of an empty broker',
    { 'first Metadata answer': ['readme', 'chart'], 'resident memory, idle': [] },
  ],
];

/** What `--only headlines` runs. */
export const HEADLINE_CASES: readonly string[] = HEADLINES.map(([name]) => name);
