import type { Machine } from './machine.ts';

type Labels = Readonly<Record<string, string>>;

export interface Rule {
  readonly name: string;
  readonly health: 'ok' | 'err' | 'unknown';
  readonly state: 'inactive' | 'pending' | 'firing';
  readonly labels: Labels;
}

/** Asks the Prometheus that runs on a machine. */
export class Prometheus {
  private readonly machine: Machine;

  constructor(machine: Machine) {
    this.machine = machine;
  }

  /** The labels of the series that an expression selects now. */
  async select(expression: string): Promise<Labels[]> {
    const { result } = await this.get<{ result: { metric: Labels }[] }>('query', { query: expression });
    return result.map(({ metric }) => metric);
  }

  /** The hosts whose last scrape has succeeded. */
  async scrapedHosts(): Promise<string[]> {
    return (await this.select('up == 1')).map(({ instance }) => instance!.split(':')[0]!).sort();
  }

  /** The alerting rules as of their last evaluation. */
  async rules(): Promise<Rule[]> {
    const { groups } = await this.get<{ groups: { rules: Rule[] }[] }>('rules', { type: 'alert' });
    return groups.flatMap(({ rules }) => rules);
  }

  private async get<T>(path: string, parameters: Record<string, string>): Promise<T> {
    const url = `localhost:9090/api/v1/${path}?${new URLSearchParams(parameters)}`;
    return JSON.parse(await this.machine.output(`curl -fsS '${url}'`)).data;
  }
}
