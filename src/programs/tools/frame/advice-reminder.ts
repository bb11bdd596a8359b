import { suggestFor } from '../../diagnosis/suggest.ts';
import { type ChosenCluster, chooseCluster } from './cluster-choice.ts';
import { type ToolContext, ToolError } from './tool-context.ts';

/** A command in a sentence that names no cluster. */
const UNAIMED_COMMAND = /\bodradek (?!context )[a-z](?!.* (--context|-b) )/;

/**
 * Runs a command. Its messages, also those of brokers, may advise further commands without a cluster. If the user's
 * current context would take those to another cluster, a last line says so.
 */
export async function withAdviceReminder<Result>(
  context: ToolContext,
  chosen: ChosenCluster,
  run: (context: ToolContext) => Promise<Result>,
): Promise<Result> {
  let hasAdvised = false;
  const watching = (write: (line: string) => void) => (line: string) => {
    hasAdvised ||= UNAIMED_COMMAND.test(line);
    write(line);
  };
  try {
    const result = await run({
      ...context,
      print: watching(context.print),
      complain: watching(context.complain),
    });
    const reminder = hasAdvised ? reminderFor(context, chosen) : undefined;
    if (reminder !== undefined) context.complain(reminder);
    return result;
  } catch (error) {
    const isAdvised = error instanceof ToolError && (hasAdvised || UNAIMED_COMMAND.test(error.message));
    const reminder = isAdvised ? reminderFor(context, chosen) : undefined;
    if (reminder !== undefined) (error as ToolError).message += `\n${reminder}`;
    throw error;
  }
}

function reminderFor(context: ToolContext, chosen: ChosenCluster): string | undefined {
  let usual: ChosenCluster;
  try {
    usual = chooseCluster(context, {});
  } catch (error) {
    // A command without a cluster would fail in the same way.
    if (error instanceof ToolError) return undefined;
    throw error;
  }
  if (usual.isDefault || usual.bootstrapServer === chosen.bootstrapServer) return undefined;
  const options = suggestFor(chosen)('odradek ', []).replace(/^odradek +/, '');
  return `Add ${options} to the commands that are named above. Without that they go to ${usual.bootstrapServer}.`;
}
