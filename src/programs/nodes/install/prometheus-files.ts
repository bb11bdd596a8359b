import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import { readTextFile } from '../node-context.ts';
import type { SecuredDirectory } from '../security/secured-directory.ts';
import type { NewFile } from '../security/secured-files.ts';

export const PROMETHEUS_FILE = 'prometheus.yml';
export const RULES_FILE = 'prometheus-rules.yml';

/** A whole configuration of Prometheus for the nodes, and the alert rules of this version. */
export function prometheusFiles({ files, nodes }: SecuredDirectory): NewFile[] {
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
  const configuration = `# 'odradek cluster add' and 'odradek cluster bundle' write this file anew.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
alerting:
  alertmanagers:
    - static_configs:
        - targets: ['localhost:9093']
rule_files: [${RULES_FILE}]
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
