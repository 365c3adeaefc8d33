/**
 * The app `depot` of a release: a server and a device with what the bindings store, which is agreed
 * values, actions, derived lists and files. `depot-samples.ts` writes it, and `depot.test.ts` opens
 * it.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { z } from 'zod'
import {
  actionGrants,
  actionsOf,
  defineAction,
  refuse,
  serveActions,
  type Actions,
  type ActionServer
} from '../../../src/entry/actions.ts'
import { derive, type Derivation } from '../../../src/entry/derive.ts'
import { filesHandler, folderStorage } from '../../../src/entry/files-server.ts'
import { nodejsListener } from '../../../src/entry/http.ts'
import { openFiles, type FileReference, type Files } from '../../../src/entry/nodejs-files.ts'
import {
  counter,
  createPeer,
  text,
  type DataTypeCollection,
  type Peer
} from '../../../src/entry/nodejs.ts'
import { clientOptions, ticketOf } from './team.ts'

/** The file `depot.json`: what the release stored in `depot.tar.gz`. */
export interface Depot {
  /** Made for these files. It guards nothing. */
  readonly key: string
  /** In milliseconds since 1970. */
  readonly writtenAt: number
  /** Each file has its own name as its text. */
  readonly files: Readonly<Record<string, FileReference>>
  /** The delete of one has arrived, and that of the other is unsent. 0.3.0 had no deletes. */
  readonly deleted?: readonly FileReference[]
  /** What the step of the half-done action has recorded. 0.3.0 had no steps. */
  readonly receipt?: string
}

const user = 'ada'
const grants = [{ prefix: 'parts', read: true, write: true }]

export const partsOf = (peer: Peer): DataTypeCollection<string> =>
  peer.collection('parts', { of: text() })
export const labelsOf = (peer: Peer): DataTypeCollection<string> =>
  peer.collection('labels', { of: text() })
export const bookingsOf = (peer: Peer): DataTypeCollection<number> =>
  peer.collection('bookings', { of: counter() })

export const deriveLabels = (server: Peer): Derivation =>
  derive(server, {
    from: partsOf(server),
    into: labelsOf(server),
    rows: name => [{ value: name.toUpperCase() }]
  })

/**
 * Each van can be booked once. `confirm` runs when its booking has been counted, and gets the result
 * of a step, which is `receipt` unless an earlier run has recorded another.
 */
export function serveBookings(
  server: Peer,
  receipt: string,
  confirm: (van: string, receipt: string) => void
): ActionServer {
  const book = defineAction({
    input: z.string(),
    decide: async (van, { claim }) => ((await claim(van)) ? van : refuse(`${van} is booked`)),
    async apply(van, { update, step }) {
      await update(bookingsOf(server), van, (count = 0) => count + 1)
      confirm(van, await step('receipt', () => receipt))
    }
  })
  return serveActions(server, { book })
}

export async function serveFiles(folder: string): Promise<{ readonly url: string; close(): void }> {
  const storage = folderStorage(join(folder, 'depot-uploads'))
  const handler = filesHandler({ storage, login: () => ({ user, grants }) })
  const server = createServer(nodejsListener(handler)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () => server.close().closeAllConnections()
  }
}

export const filesIn = (storage: string, url: string): Promise<Files> =>
  openFiles({ storage, url, user })

export async function openDevice(
  key: string,
  folder: string,
  addresses: readonly string[] = []
): Promise<{ readonly peer: Peer; readonly actions: Actions }> {
  const peer = await createPeer({
    ...clientOptions(key, join(folder, 'depot-device'), addresses),
    ticket: ({ peerId }) =>
      ticketOf(key, peerId, { grants: [...grants, ...actionGrants(user, peerId)] })
  })
  return { peer, actions: actionsOf(peer, user) }
}
