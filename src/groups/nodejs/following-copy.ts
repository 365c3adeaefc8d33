/**
 * Runs an *always-on copy*, which is a server that keeps a group's data, and makes it follow the
 * group to each new invite link.
 *
 * When Ada removes Ben, the group gets a new link, and only the people on the group's list are
 * told. So the copy joins as a person of its own, named "Always-on copy", with the same code as a
 * browser (`groups/people/`).
 *
 * The copy's folder has the file `people.json`, with that person's key and the newest link. It also
 * has the peer's storage, in a subfolder that is named after the first link, and keeps that name
 * when the link changes.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { atomicWrite } from '../../adapters/filesystem/atomic-write.ts'
import { unlessMissing } from '../../adapters/filesystem/filesystem-error.ts'
import { makePrivateFolder } from '../../adapters/filesystem/make-folder.ts'
import { httpMailbox } from '../../adapters/mailbox/http-mailbox.ts'
import { systemClock } from '../../adapters/system/system-clock.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Invite } from '../../store/api/invite.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'
import { checkedInvite } from '../../store/engine/invite/invite.ts'
import { supersedes } from '../../store/peer/derived-invites.ts'
import { newPerson, type KnownGroup, type OwnPerson, type Stored } from '../people/records/host.ts'
import { hasLeft, movedTo } from '../people/records/membership.ts'
import { isFormatOne, objectOf, parsed } from '../../dynamo/core/json-shapes.ts'
import { alwaysOnName } from '../people/owners/succession.ts'
import { StandaloneDevice } from '../people/standalone-device.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { Mutex } from '../../store/support/mutex.ts'
import { reasonOf } from '../../store/support/text.ts'
import { groupFrom, storedGroupOf, type StoredGroup } from '../people/records/stored-form.ts'
import { consoleLogger } from '../../store/support/console-logger.ts'

/** The id of the copy's only group. */
const id = 'copy'

interface Records {
  readonly format: 1
  readonly person: OwnPerson
  readonly groups: readonly KnownGroup[]
}

/** The content of `people.json`. */
interface StoredRecords extends Omit<Records, 'groups'> {
  readonly groups: readonly StoredGroup[]
}

export interface CopyOptions {
  readonly folder: string
  /** The peer's options, which include the invite. */
  readonly peerOptions: PeerOptions
  /** If given, these replace the relays of every link. */
  readonly relays: readonly string[] | undefined
  readonly createPeer: (options: PeerOptions) => Promise<Peer>
}

export interface FollowingCopy {
  /**
   * Starts the peer of the newest link. That peer stops when the group moves to another link, and a
   * further call then starts the next one.
   */
  open(): Promise<Peer>
  /** The link of a peer that `open` has given, with the relays that it uses. */
  linkOf(peer: Peer): Invite
  stop(): Promise<void>
}

export async function followingCopy({
  folder,
  peerOptions,
  relays,
  createPeer
}: CopyOptions): Promise<FollowingCopy> {
  await makePrivateFolder(folder)
  const stored = await openRecords(join(folder, 'people.json'))
  const operatorLink = checkedInvite('An always-on copy', peerOptions as Invite)
  await stored('groups').update(([known]) => [groupFor(operatorLink, known, folder)])
  const links = new WeakMap<Peer, Invite>()
  const device = new StandaloneDevice({
    environment: realEnvironment,
    relays,
    groups: stored('groups'),
    person: stored('person'),
    mailbox: (relay, mailboxId) => httpMailbox(relay, mailboxId, systemClock()),
    warn: (message, error) =>
      (peerOptions.logger ?? consoleLogger).warn(message, { reason: reasonOf(error) }),
    createPeer: async options => {
      const peer = await createPeer(options)
      links.set(peer, options as Invite)
      return peer
    },
    optionsOf: invite => ({
      ...peerOptions,
      ...invite,
      relays: relays ?? invite.relays,
      // `StandaloneDevice` takes this field from the options of the link under which the storage
      // was made, so the subfolder stays the same when the link changes.
      storage: join(folder, invite.cluster),
      // The group's owner learns of this copy by reading its entry in the list of people from the
      // mailbox. So the copy must write to the mailbox, whatever `peerOptions` says.
      mailbox: true
    })
  })
  await device.person.setName(alwaysOnName)
  return {
    open: () => device.open(id),
    linkOf: peer => links.get(peer) ?? operatorLink,
    stop: () => device.stop(id)
  }
}

/**
 * Reconciles the link on the command line (`invite`) with the stored group. If the operator's
 * script still has a link that the group has left, the stored group stays as it is. If she gives a
 * link that replaces the stored one, the copy moves to it. Any other link is refused.
 */
function groupFor(invite: Invite, known: KnownGroup | undefined, folder: string): KnownGroup {
  if (known === undefined) return { id, name: '', invite, movingFrom: [] }
  if (known.invite.cluster === invite.cluster || hasLeft(known, invite)) return known
  if (supersedes(invite, known.invite)) return movedTo(known, invite)
  throw new StoreError(
    'ERR_STORE_CLUSTER',
    `The folder ${folder} has a copy that this link does not lead to. Choose another folder.`
  )
}

/**
 * Loads the file. Returns a function that gives access to one of its fields, and saves each change.
 */
async function openRecords(
  file: string
): Promise<<Name extends keyof Records>(name: Name) => Stored<Records[Name]>> {
  let records = await readRecords(file)
  const writes = new Mutex()
  return name => ({
    read: async () => records[name],
    update: change =>
      writes.run(async () => {
        const changed = { ...records, [name]: change(records[name]) }
        const text = storedTextOf(changed)
        if (text !== storedTextOf(records)) await atomicWrite(file, text, { mode: 0o600 })
        records = changed
        return records[name]
      })
  })
}

function storedTextOf(records: Records): string {
  return JSON.stringify({ ...records, groups: records.groups.map(storedGroupOf) })
}

async function readRecords(file: string): Promise<Records> {
  const text = await unlessMissing(readFile(file, 'utf8'))
  if (text === undefined) return { format: 1, person: newPerson, groups: [] }
  const stored = parsed(text, objectOf({ format: isFormatOne })) as StoredRecords | undefined
  if (stored !== undefined) return { ...stored, groups: stored.groups.map(groupFrom<KnownGroup>) }
  throw new StoreError(
    'ERR_STORE_VERSION',
    `The file ${file} is damaged, or is of a newer release. Restore it, or upgrade dynamesh.`
  )
}
