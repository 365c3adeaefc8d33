/**
 * Makes the row that `last-run.ts` describes and reads. A page does not need this before its engine
 * has loaded.
 */
import type { StorageOperation } from '../../ports/storage.ts'
import { lastRunKey } from '../disk/last-run-key.ts'
import type { Run } from '../engine/run.ts'
import { utf8 } from '../runtime/text.ts'
import type { LastRunRow } from './last-run.ts'
import type { Mirror } from './route.ts'

export function lastRunRow(
  runName: string,
  running: Mirror,
  { seal, tickets }: Run
): StorageOperation {
  const mirror: Mirror = {
    ...running,
    status: {
      ...running.status,
      state: 'isolated',
      addresses: [],
      connections: [],
      links: [],
      joinFailures: [],
      networkCut: false
    },
    members: running.members.map(member =>
      member.self ? member : { ...member, reachability: 'unknown', connection: undefined }
    ),
    metrics: {},
    sync: 'waiting for the network'
  }
  // The row has only prefixes, so a key under an exact grant is read once the engine has loaded.
  const readable = tickets?.readGrants
    .filter(({ exact }) => !exact)
    .map(({ prefix }) => [...prefix])
  const row: LastRunRow = {
    runName,
    mirror,
    seal: [seal.tag, [...seal.key]],
    ...(readable && { readable })
  }
  return { type: 'put', key: lastRunKey, value: utf8(JSON.stringify(row)) }
}
