/**
 * Builds the `PeopleHost` of a browser. The rules in `groups/people/`, which decide who is in a
 * group, use no API of a browser. The host gives them IndexedDB for the records of the device's
 * person and of her groups, and HTTP for the relays.
 */
import { verifySignature } from '../../../adapters/identity/web-ed25519.ts'
import { httpMailbox } from '../../../adapters/mailbox/http-mailbox.ts'
import { systemClock } from '../../../adapters/system/system-clock.ts'
import { signatureBytes, signedHashOf } from '../../../relay-formats/envelope.ts'
import { isSignedFor } from '../../../relay-formats/signature.ts'
import type { KnownGroup, PeopleHost } from '../../people/records/host.ts'
import { keyBytesOf } from '../../people/keys/person-key.ts'
import { realEnvironment } from '../../../store/support/environment.ts'
import { reasonOf } from '../../../store/support/text.ts'
import { droppedUrlsOf, newlyDroppedRelays } from '../device/dropped-relays.ts'
import { hasSameLink, type GroupRecord } from '../device/group-records.ts'
import type { PeopleDependencies } from '../device/people-hooks.ts'
import { personSignatures } from './person-signatures.ts'
import { storedPerson } from './stored-person.ts'
import { consoleLogger } from '../../../store/support/console-logger.ts'

/** `changed` is called after each write that changes the person or a group's record. */
export function browserHost(
  { options, records, list, during, files }: PeopleDependencies,
  changed: () => void
): PeopleHost {
  return {
    environment: realEnvironment,
    relays: options.relays === undefined ? undefined : [options.relays].flat(),
    newlyDroppedRelays: group => newlyDroppedRelays(group, options),
    droppedRelays: group => droppedUrlsOf(group, options),
    folders: records.app.own,
    person: storedPerson(`${records.name}-person`, changed),
    groups: {
      read: () => records.read(),
      update: async change => {
        const { after, isChanged } = await records.writeAll(before =>
          change(before).map(group => recordOf(group, before))
        )
        if (isChanged) {
          await list.changed()
          changed()
        }
        return after
      }
    },
    mailbox: (relay, id) => httpMailbox(relay, id, systemClock()),
    isSigned,
    signatures: personSignatures(),
    during,
    unsentFileTest: async storage => (await files()?.unsentFileTest(storage)) ?? (() => false),
    warn: (message, error) =>
      (options.logger ?? consoleLogger).warn(message, { reason: reasonOf(error) })
  }
}

/**
 * Verifies a *segment*, which is one signed file from a mailbox at a relay. `id` is the mailbox's
 * id, which is also its public key. The owner announces the group's link in such a segment, and a
 * first visit shows no data until that is verified. So this prefers WebCrypto, which is faster. An
 * older browser has no Ed25519 there, and falls back to JavaScript.
 */
function isSigned(id: string, segment: Uint8Array): Promise<boolean> {
  const signature = segment.subarray(-signatureBytes)
  return verifySignature(keyBytesOf(id), signedHashOf(segment), signature).catch(() =>
    isSignedFor(id, segment)
  )
}

/** Turns a group that `groups/people` has changed or added into the browser's record of it. */
function recordOf(group: KnownGroup, records: readonly GroupRecord[]): GroupRecord {
  const before = records.find(({ id }) => id === group.id)
  if (before === group) return before
  if (before === undefined) return { ...group, isFounder: false, hasNews: false, lastUse: 0 }
  if (hasSameLink(before, group)) return { ...before, ...group }
  // The group has a new link. `hasMoved` says that the user herself has replaced the link, or has
  // confirmed its replacement. That was about the previous link, so the flag is dropped.
  const { hasMoved: _confirmed, ...moved } = { ...before, ...group, isFounder: false }
  return moved
}
