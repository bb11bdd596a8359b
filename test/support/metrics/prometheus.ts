import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { fetchPrometheus } from '../clients/client-tools.ts';
import { freePorts } from '../processes/free-ports.ts';
import { projectRoot } from '../checkout/project.ts';
import { type RunningCommand, startCommand } from '../processes/run-command.ts';
import { untilPasses } from '../runner/until.ts';

export interface ScrapeJob {
  readonly name: string;
  readonly intervalMs: number;
  readonly ports: readonly number[];
}

/** A real Prometheus that has loaded the shipped alerts, and that scrapes ports of this machine. */
export class Prometheus {
  /** The expression of each alert, as Prometheus has read it. */
  readonly alerts = new Map<string, string>();
  private readonly process: RunningCommand;
  private readonly port: number;
  private readonly directory: string;

  private constructor(process: RunningCommand, port: number, directory: string) {
    this.directory = directory;
    this.process = process;
    this.port = port;
  }

  static async start(directory: string, jobs: readonly ScrapeJob[]): Promise<Prometheus> {
    const program = join(await fetchPrometheus(), 'prometheus');
    const [port] = await freePorts(1);
    const configuration = {
      global: { evaluation_interval: '2s' },
      rule_files: [join(projectRoot, 'config/prometheus-rules.yml')],
      scrape_configs: jobs.map(({ name, intervalMs }) => ({
        job_name: name,
        scrape_interval: `${intervalMs}ms`,
        file_sd_configs: [{ files: [`${name}.json`], refresh_interval: '2s' }],
      })),
    };
    mkdirSync(directory);
    for (const { name, ports } of jobs) writeTargets(directory, name, ports);
    // JSON is YAML.
    writeFileSync(join(directory, 'prometheus.yml'), JSON.stringify(configuration));
    const args = [
      '--config.file=prometheus.yml',
      '--storage.tsdb.path=data',
      `--web.listen-address=127.0.0.1:${port}`,
      '--log.level=error',
    ];
    const prometheus = new Prometheus(
      startCommand(program, args, { cwd: directory, timeoutMs: 900_000 }),
      port!,
      directory,
    );
    type Rules = { groups: { rules: { name: string; query: string }[] }[] };
    const read = async () => (await prometheus.ask<Rules>('rules')).groups.flatMap(({ rules }) => rules);
    try {
      for (const { name, query } of await untilPasses(read, { timeout: 60_000 }))
        prometheus.alerts.set(name, query);
    } catch (error) {
      await prometheus.close();
      throw error;
    }
    return prometheus;
  }

  async close(): Promise<void> {
    this.process.child.kill('SIGKILL');
    await this.process.result.catch(() => {});
  }

  /** Replaces the ports of a job. Prometheus follows within a few seconds. */
  setPorts(job: string, ports: readonly number[]): void {
    writeTargets(this.directory, job, ports);
  }

  /** The labels of each series that `expression` has at a time. */
  async series(expression: string, timeMs: number): Promise<Record<string, string>[]> {
    const path = `query?time=${timeMs / 1000}&query=${encodeURIComponent(expression)}`;
    const { result } = await this.ask<{ result: { metric: Record<string, string> }[] }>(path);
    return result.map(({ metric }) => metric);
  }

  /** The alerts among `names` whose expression is true. */
  async trueOf(names: readonly string[], timeMs = Date.now()): Promise<string[]> {
    const counts = await Promise.all(names.map(name => this.count(this.alerts.get(name)!, timeMs)));
    return names.filter((_, index) => counts[index]! > 0);
  }

  /** Resolves when all these alerts are false at a moment at which Prometheus has new metrics of all these ports. */
  async expectFalse(names: readonly string[], ports: readonly number[]): Promise<void> {
    const up = `up{instance=~"127.0.0.1:(${ports.join('|')})"}`;
    const fresh = `${up} == 1 and timestamp(${up}) > ${Date.now() / 1000}`;
    const look = async () => {
      const timeMs = Date.now();
      const before = await this.count(fresh, timeMs);
      const alerts = await this.trueOf(names, timeMs);
      // A scrape that was running may have failed meanwhile.
      return { scraped: Math.min(before, await this.count(fresh, timeMs)), alerts };
    };
    // A broker looks for released pins every two minutes.
    await expect
      .poll(look, { interval: 100, timeout: 180_000 })
      .toEqual({ scraped: ports.length, alerts: [] });
  }

  private async count(expression: string, timeMs: number): Promise<number> {
    return (await this.series(expression, timeMs)).length;
  }

  private async ask<Data>(path: string): Promise<Data> {
    const response = await fetch(`http://127.0.0.1:${this.port}/api/v1/${path}`);
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${text}`);
    return (JSON.parse(text) as { data: Data }).data;
  }
}

function writeTargets(directory: string, job: string, ports: readonly number[]): void {
  const path = join(directory, `${job}.json`);
  writeFileSync(`${path}.new`, JSON.stringify([{ targets: ports.map(port => `127.0.0.1:${port}`) }]));
  renameSync(`${path}.new`, path);
}
