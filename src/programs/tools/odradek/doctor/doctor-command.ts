import { ADMIN_OPTIONS, clusterAddress } from '../../frame/with-cluster.ts';
import { chooseCluster } from '../../frame/cluster-choice.ts';
import { command } from '../../frame/command.ts';
import { heading, printJson, printTable } from '../../frame/output.ts';
import { printProblems } from '../../frame/print-problems.ts';
import { examineCluster } from '../../../diagnosis/doctor/cluster-checks.ts';
import { statusOf } from '../../../diagnosis/health/verdict.ts';
import { suggestFor } from '../../../diagnosis/suggest.ts';

export const doctorCommand = command({
  usage: 'doctor [server]',
  summary: 'find out why a client cannot use a cluster',
  positionals: {
    server: {
      type: 'string',
      describe:
        'host:port of a broker, or several with commas between; default: those of the context, or localhost:9092',
    },
  },
  options: {
    'command-config': ADMIN_OPTIONS['command-config'],
    context: ADMIN_OPTIONS.context,
    json: { type: 'boolean', default: false, describe: 'Print JSON' },
  },
  async run(context, { server, json, ...options }) {
    const chosen = chooseCluster(context, { ...options, bootstrapServer: server });
    const { bootstrap, security } = await clusterAddress(context, chosen);
    const suggest = suggestFor(chosen);
    const { findings, problems } = await examineCluster(context.runtime, bootstrap, security, suggest);
    // The exit code and `ok` tell whether this client can connect. `cluster status --check` has a code for the verdict.
    const isWell = findings.every(({ result }) => result !== 'failed');
    if (json) {
      printJson(context, { ok: isWell, findings, status: statusOf(problems), problems });
      return isWell ? 0 : 1;
    }
    printTable(
      context,
      ['check', 'of', 'result', 'detail'],
      findings.map(({ check, target, result, detail }) => [check, target, result, detail]),
    );
    const advice = [...new Set(findings.flatMap(each => each.advice ?? []))];
    context.print('');
    if (advice.length > 0) context.print(heading(context, 'What to do'));
    else if (isWell) context.print('A client with these settings can connect to the brokers above.');
    else context.print("A client with these settings cannot use the cluster. The broker's log may say why.");
    for (const each of advice) context.print(`- ${each}`);
    context.print('');
    printProblems(context, problems);
    return isWell ? 0 : 1;
  },
});
