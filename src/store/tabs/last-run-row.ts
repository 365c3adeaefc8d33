/** Makes the row that `last-run.ts` describes and reads. A page does not need this before its engine has loaded. */
import type { ContextSeal } from '../../core/versions/context-seal.ts'
import type { StorageOperation } from '../../ports/storage.ts'
import { utf8 } from '../runtime/text.ts'
import { lastRunKey, type LastRunRow } from './last-run.ts'
import type { Mirror } from './route.ts'

export function lastRunRow(runName: string, running: Mirror, seal: ContextSeal): StorageOperation {
  const mirror: Mirror = {
    ...running,
    status: { ...running.status, state: 'isolated', addresses: [], connections: [], links: [], joinFailures: [], networkCut: false },
    members: running.members.map(member => (member.self ? member : { ...member, reachability: 'unknown', connection: undefined })),
    metrics: {},
    sync: 'waiting for the network'
  }
  const row: LastRunRow = { runName, mirror, seal: [seal.tag, [...seal.key]] }
  return { type: 'put', key: lastRunKey, value: utf8(JSON.stringify(row)) }
}
