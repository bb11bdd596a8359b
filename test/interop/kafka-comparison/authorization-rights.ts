import {
  type Answers,
  type Cell,
  type Client,
  GRANTED,
  type MatrixApi,
  NOTHING,
} from './authorization-matrix.ts';

/**
 * What is wrong with the rights that an API declares, by what Apache Kafka answers. A client that has all of them must
 * not be denied anything. Each of them must make a difference: if it is denied to a client that has all others, or if
 * it is all that a client has.
 */
export function rightsProblems(api: MatrixApi, cells: readonly Cell[], answers: Answers): string[] {
  const ofApi = cells.filter(cell => cell.api === api);
  const problems: string[] = [];
  const granted = ofApi.filter(({ client }) => client.rights === GRANTED);
  const isDenied = (cell: Cell) => answers.get(cell)!.some(line => line.includes('AUTHORIZATION_FAILED'));
  if (granted.length === 0 || granted.some(isDenied)) problems.push('who has what it declares is denied');

  /** All answers to a client, in which its own names look like those of others. */
  const answersTo = (isWanted: (client: Client) => boolean) =>
    JSON.stringify(
      ofApi
        .filter(({ client }) => isWanted(client))
        .map(cell => answers.get(cell)!.map(line => line.replaceAll(/\b(orders|group|tx)-\d+/g, '$1-own'))),
    );
  const toAll = answersTo(({ rights }) => rights === GRANTED);
  const toNone = answersTo(({ rights }) => rights === NOTHING);
  for (const access of api.authorize) {
    const withoutIt = answersTo(({ denied }) => denied === access);
    const onlyIt = answersTo(({ only }) => only === access);
    if (withoutIt === toAll && (api.authorize.length === 1 || onlyIt === toNone)) {
      problems.push(`${access} changes nothing`);
    }
  }
  return problems;
}
