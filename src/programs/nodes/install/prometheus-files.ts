import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { ToolError } from '../../../common/base/tool-error.ts';
import { parseBootstrapServers } from '../../../common/client/connection/bootstrap-servers.ts';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import { readTextFile } from '../node-context.ts';
import type { SecuredDirectory } from '../security/secured-directory.ts';
import type { NewFile } from '../security/secured-files.ts';

export const PROMETHEUS_FILE = 'prometheus.yml';
export const RULES_FILE = 'prometheus-rules.yml';

/** The section `alerting` of a configuration, with its indented lines and comments. */
const ALERTING = /^alerting:.*\r?\n(?:(?:[ #].*)?\r?\n)*/m;

/** The section `alerting` of the folder's configuration of Prometheus; empty if its alerts go nowhere. */
export function alertingIn({ files }: SecuredDirectory): string {
  return (
    (files.has(PROMETHEUS_FILE) && ALERTING.exec(`${files.text(PROMETHEUS_FILE).trimEnd()}\n`)?.[0]) || ''
  );
}

/** Alertmanager's usual port is that of the controllers, so no address is assumed. Throws {@link ToolError}. */
function alertingTo({ nodes }: SecuredDirectory, addresses: string): string {
  const parsed = parseBootstrapServers(addresses);
  if (!parsed.ok) throw new ToolError(`--alertmanager: ${parsed.problem}`);
  for (const { host, port } of parsed.value) {
    const isTaken = nodes.some(
      node => node.host === host.toLowerCase() && node.config.listeners.some(each => each.port === port),
    );
    if (isTaken)
      throw new ToolError(
        `--alertmanager: the node on ${host} listens at port ${port}. Give Alertmanager another port or machine`,
      );
  }
  const targets = parsed.value.map(each => JSON.stringify(formatHostAndPort(each)));
  return `alerting:\n  alertmanagers:\n    - static_configs:\n        - targets: [${targets.join(', ')}]\n`;
}

/**
 * A whole configuration of Prometheus for the nodes, and the alert rules of this version. Without `alertmanager`, a list
 * of host:port, the alerts go where the folder's file sends them now.
 */
export function prometheusFiles(secured: SecuredDirectory, alertmanager?: string): NewFile[] {
  const { files, nodes } = secured;
  const alerting = alertmanager === undefined ? alertingIn(secured) : alertingTo(secured, alertmanager);
  const installation = dirname(createRequire(import.meta.url).resolve('odradek/package.json'));
  const targets = nodes.flatMap(node =>
    (node.machineConfigs() ?? [node.config])
      .flatMap(({ metricsListener }) => metricsListener ?? [])
      .map(({ port }) => `'${formatHostAndPort({ host: node.host, port })}'`),
  );
  const password = nodes.map(({ config }) => config.metricsPassword).find(each => each !== undefined);
  const login =
    password === undefined
      ? ''
      : `    basic_auth: { username: prometheus, password: ${JSON.stringify(password)} }\n`;
  const configuration = `# 'odradek cluster add' and 'odradek cluster bundle' write this file anew, and keep only its section alerting.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
${alerting}rule_files: [${RULES_FILE}]
scrape_configs:
  # The rules depend on the name of this job.
  - job_name: kafka
${login}    static_configs:
      - targets: [${targets.join(', ')}]
`;
  const rules = readTextFile(files.context, join(installation, 'config', RULES_FILE));
  return [
    { path: files.pathOf(PROMETHEUS_FILE), content: configuration, isPrivate: true },
    { path: files.pathOf(RULES_FILE), content: rules, isPrivate: false },
  ];
}
