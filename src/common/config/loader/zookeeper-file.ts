/**
 * Returns the lines to add to a ZooKeeper-mode Kafka file so that a single node starts with it; `undefined` for any
 * other file. `textOf` returns the text of a key.
 */
export function linesForZookeeperFile(textOf: (key: string) => string | undefined): string | undefined {
  if (textOf('process.roles') !== undefined || textOf('zookeeper.connect') === undefined) return undefined;
  const id = textOf('node.id') ?? textOf('broker.id');
  const isId = id !== undefined && /^\d+$/.test(id);
  const given = textOf('listeners');
  const clients = given || `PLAINTEXT://${textOf('host.name') ?? ''}:${textOf('port') ?? '9092'}`;
  const port = [9093, 9094, 9095, 9096].find(each => !clients.includes(`:${each}`))!;
  const protocols = textOf('listener.security.protocol.map');
  const lines = [
    'process.roles=broker,controller',
    ...(isId ? [] : ['node.id=1', ...(id === undefined ? [] : ['broker.id=1'])]),
    `listeners=${clients},CONTROLLER://:${port}`,
    'controller.listener.names=CONTROLLER',
    `controller.quorum.voters=${isId ? id : '1'}@localhost:${port}`,
    ...(protocols === undefined ? [] : [`listener.security.protocol.map=${protocols},CONTROLLER:PLAINTEXT`]),
  ];
  return [
    'the file is for Apache Kafka with ZooKeeper, which is gone. Add these lines at its end for a single node:',
    ...lines.map(line => `  ${line}`),
  ].join('\n');
}
