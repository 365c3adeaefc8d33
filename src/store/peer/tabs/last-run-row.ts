/**
 * Encodes the *startup cache*. A page draws before its engine has loaded, and until then it answers
 * calls such as `peer.status()` from what the previous page has saved. The cache is one row with
 * the peer's state, changed to look as if the peer had no connection, because the next page has
 * none yet.
 *
 * `last-run.ts` reads the row at a page's start. Only the tab that runs the peer writes it, so the
 * writing is in this separate file, which loads later, with the engine.
 */
import type { StorageOperation } from '../../../dynamo/ports/storage.ts'
import { utf8 } from '../../support/text.ts'
import { lastRunKey } from '../../engine/disk/last-run-key.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { LastRunRow } from './last-run.ts'
import type { PeerStateCopy } from './route.ts'

/**
 * `runName` stands for the library's version and the options, and the next page uses the row only
 * if its own name is the same. For a group that follows its invite links, the name leaves out the
 * options. `running` is the peer's present state, which the row stores as `mirror`.
 * `seal` has the key that authenticates the contexts which reads give to the app.
 */
export function lastRunRow(
  runName: string,
  running: PeerStateCopy,
  { seal, tickets, protocol, options }: Run
): StorageOperation {
  const stateCopy: PeerStateCopy = {
    ...running,
    status: {
      ...running.status,
      state: 'isolated',
      addresses: [],
      connections: [],
      links: [],
      joinFailures: [],
      ...(running.status.relays && {
        relays: running.status.relays.map(({ url }) => ({
          url,
          connected: false,
          obstacle: undefined
        }))
      }),
      ...(running.status.mailboxes && {
        mailboxes: running.status.mailboxes.map(each => ({
          ...each,
          state: 'checking',
          problem: undefined
        }))
      }),
      ...(running.status.droppedMailboxes && { droppedMailboxes: [] }),
      networkCut: false
    },
    members: running.members.map(member =>
      member.self ? member : { ...member, reachability: 'unknown', connection: undefined }
    ),
    metrics: {},
    sync: 'waiting for the network'
  }
  // The row lists the key prefixes that the ticket may read. It has no place for a grant of exactly
  // one key, nor for `listBytes`, so the next page reads such keys only once the engine has loaded.
  const readable = tickets?.readGrants
    .filter(({ exact, listBytes }) => !exact && listBytes === undefined)
    .map(({ prefix }) => [...prefix])
  const row: LastRunRow = {
    runName,
    mirror: stateCopy,
    seal: [seal.tag, [...seal.key]],
    ...(readable && { readable }),
    ...(protocol.isFullReplica && {
      fullReplica: { isFounder: options.founder, isNewcomer: protocol.isNewcomer }
    }),
    tombstoneGraceMs: protocol.tombstoneGraceMs
  }
  return { type: 'put', key: lastRunKey, value: utf8(JSON.stringify(row)) }
}
