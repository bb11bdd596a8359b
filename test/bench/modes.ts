import type { BrokerLaunch } from '../support/processes/broker-process.ts';

/** The promise of an answer to acks=all: the records are in the page cache of all replicas in sync, or on their disks. */
export type Mode = 'page-cache' | 'fsync';

type Product = 'odradek' | 'apacheKafka';

/** The values of `--mode`, with the mode that each gives to each product. */
export const MODE_CHOICES: Readonly<Record<string, Readonly<Record<Product, Mode>>>> = {
  defaults: { odradek: 'fsync', apacheKafka: 'page-cache' },
  'page-cache': { odradek: 'page-cache', apacheKafka: 'page-cache' },
  fsync: { odradek: 'fsync', apacheKafka: 'fsync' },
};

export type Properties = Readonly<Record<string, string>>;

/** Odradek always gets its key, because the releases up to 0.3.0 have another default. */
export const MODE_PROPERTIES: Readonly<Record<Product, Readonly<Record<Mode, Properties>>>> = {
  odradek: { 'page-cache': { 'log.durability': 'page-cache' }, fsync: { 'log.durability': 'fsync' } },
  apacheKafka: { 'page-cache': {}, fsync: { 'log.flush.interval.messages': '1' } },
};

/** A broker in one mode. Its name ends with the mode, as in `odradek+fsync`. */
export interface Contender extends BrokerLaunch {
  /** The settings that select the mode. */
  readonly properties: Properties;
  /** Whether this is the measured version of Odradek, and not an earlier release or a rival. */
  readonly isOurs: boolean;
}

/** Returns one contender for each mode that the values of `--mode` give to the product, with `page-cache` last. */
export function inModes(launch: BrokerLaunch, product: Product, choices: readonly string[]): Contender[] {
  return (['fsync', 'page-cache'] as const)
    .filter(mode => choices.some(choice => MODE_CHOICES[choice]?.[product] === mode))
    .map(mode => ({
      ...launch,
      name: `${launch.name}+${mode}`,
      properties: MODE_PROPERTIES[product][mode],
      isOurs: launch.name === 'odradek',
    }));
}
