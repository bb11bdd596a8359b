import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { formatHostAndPort } from '../../../common/config/listeners.ts';
import { type NodeContext, readTextFile } from '../node-context.ts';
import { hostOf } from '../security/bundle.ts';
import type { SecuredDirectory } from '../security/secured-directory.ts';
import { replaceFiles } from '../security/secured-files.ts';

export const PROMETHEUS_FILE = 'prometheus.yml';
export const RULES_FILE = 'prometheus-rules.yml';

/** Writes a whole configuration of Prometheus for the nodes, and the alert rules of this version. */
export function writePrometheusFiles(context: NodeContext, secured: SecuredDirectory): void {
  const installation = dirname(createRequire(import.meta.url).resolve('odradek/package.json'));
  const targets = secured.nodes().flatMap(({ config }) => {
    const port = config.metricsListener?.port;
    return port === undefined ? [] : [`'${formatHostAndPort({ host: hostOf(config), port })}'`];
  });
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
    static_configs:
      - targets: [${targets.join(', ')}]
`;
  const rules = readTextFile(context, join(installation, 'config', RULES_FILE));
  replaceFiles(context, [
    { path: join(secured.path, PROMETHEUS_FILE), content: configuration, isPrivate: false },
    { path: join(secured.path, RULES_FILE), content: rules, isPrivate: false },
  ]);
}
