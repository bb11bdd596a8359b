import type { StreamsTopologyDescription } from '../../../../common/client/admin/streams-groups.ts';

type Node = StreamsTopologyDescription['subtopologies'][number]['nodes'][number];

const SOURCE = 1;
const PROCESSOR = 2;

/** A topology as Kafka Streams prints it. */
export function topologyLines({ subtopologies, globalStores }: StreamsTopologyDescription): string[] {
  const parts = subtopologies.map(({ subtopologyId, nodes }) => section(subtopologyId, nodes));
  for (const { source, processor } of globalStores) {
    const title = `${parts.length} for global store (will not generate tasks)`;
    parts.push(section(title, [source, processor]));
  }
  return ['Topologies:', ...parts.flat(), ''];
}

function section(title: string, nodes: readonly Node[]): string[] {
  const before = (name: string): string[] =>
    nodes.filter(({ successors }) => successors.includes(name)).map(node => node.name);
  const lines = nodes.flatMap(node => nodeLines(node, before(node.name))).map(line => `    ${line}`);
  return [`   Sub-topology: ${title}`, ...lines, ''];
}

function nodeLines(node: Node, before: readonly string[]): string[] {
  const { name, nodeType, sourceTopics, stores, successors, sinkTopic } = node;
  const to = `  --> ${namesText(successors)}`;
  const from = `  <-- ${namesText(before)}`;
  if (nodeType === SOURCE) return [`Source: ${name} (topics: [${sorted(sourceTopics)}])`, to];
  if (nodeType === PROCESSOR) return [`Processor: ${name} (stores: [${sorted(stores)}])`, to, from];
  return [`Sink: ${name} (topic: ${sinkTopic})`, from];
}

function sorted(names: readonly string[]): string {
  return [...names].sort().join(', ');
}

function namesText(names: readonly string[]): string {
  return names.length === 0 ? 'none' : sorted(names);
}
