/**
 * The handshake, which is the first exchange on every connection: both peers send their protocol
 * versions, cluster configuration, member record and cluster time. No message from a peer is
 * processed before its hello is accepted.
 */
import { Reader, Writer } from '../../core/bytes/codec.ts'
import { isStoreError } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import {
  helloBytesMax,
  helloMembersMax,
  nameBytesMax,
  partitionsMax,
  restoresToldMax
} from '../../core/limits.ts'
import type { MembershipView } from '../../core/members/membership-view.ts'
import { checkTicket, termsOf, type Admittance } from '../../core/members/ticket.ts'
import {
  checkMember,
  readMember,
  encodeMember,
  type MemberRecord
} from '../../core/members/member-record.ts'
import { codecOf, list, needed, nested, text, uint, type Field } from '../wire/fields.ts'
import { protocolVersions } from '../wire/versions.ts'
import { replicasOfAll, replicasOption } from '../../core/ring/full-replication.ts'

/**
 * Settings that all peers share and that never change, and the accepted ticket issuers, which may
 * change.
 */
export interface ClusterConfiguration extends Admittance {
  /** The number of partitions (Q), a power of two. */
  readonly partitions: number
  /** The number of owners of each partition (N). */
  readonly replicas: number
}

export interface Greeting {
  readonly member: MemberRecord
  /** The sender's cluster time; see `cluster-time.ts`. */
  readonly timeMs: number
  /**
   * All member records that the sender knows. Only a server sends them, to a new client ({@link
   * membersFor}). `validateHello` does not check their signatures.
   * @default not told
   */
  readonly members?: readonly MemberRecord[]
  /** When the sender's data was last restored, by its own clock. @default not told */
  readonly restoredAtMs?: number
  /**
   * The age of the backup that was restored, or 0 if unknown. It is sent as an age, and not as a
   * time, because the receiver's clock may be wrong.
   */
  readonly backupAgeMs?: number
  /**
   * A restore loses the writes between its backup and itself. This lists those spans for the recent
   * restores, oldest first, as ages: that of a backup, that of its restore, that of the next
   * backup, and so on. The list ends with the latest backup, because the time of its restore is in
   * `restoredAtMs`. See `lostSpansMs` in `store/support/restore-mark.ts`.
   */
  readonly lostAgesMs?: readonly number[]
  /** The negotiated wire version, once the hello is accepted. */
  readonly version?: number
}

export interface Hello {
  readonly versionMin: number
  readonly versionMax: number
  readonly configuration: ClusterConfiguration
  readonly greeting: Greeting
}

function memberField(number: number): Field<MemberRecord | undefined> {
  return nested<MemberRecord>(
    number,
    'Member',
    (out, member) => out.raw(encodeMember(member)),
    readMember,
    helloBytesMax
  )
}

export const helloCodec = codecOf('a hello', {
  versionMin: uint(1),
  versionMax: uint(2),
  cluster: text(3, nameBytesMax),
  partitions: uint(4, partitionsMax),
  replicas: uint(5, replicasOfAll),
  member: needed(memberField(6)),
  timeMs: needed(uint(7)),
  members: list(memberField(8), helloMembersMax),
  restoredAtMs: uint(9),
  backupAgeMs: uint(10),
  lostAgesMs: list(uint(11), 2 * restoresToldMax)
})

/**
 * The records that a server adds to its hello, once it has admitted the peer with this greeting. A
 * new client makes no request before it knows the members. Asking for them would take two more
 * round trips, so the hello brings the whole view if that is small.
 */
export function membersFor({ member }: Greeting, view: MembershipView): readonly MemberRecord[] {
  const isNewClient = member.status === 'joining' && termsOf(member.ticket)?.role === 'client'
  if (!isNewClient || view.size > helloMembersMax) return []
  const bytes = view.all().reduce((sum, record) => sum + encodeMember(record).length, 0)
  // The records get only a part of the size limit. The hello also has the server's own record, and
  // may be encrypted twice over, once for each of two cluster secrets.
  return bytes <= helloBytesMax / 8 ? view.all() : []
}

export function encodeHello(configuration: ClusterConfiguration, greeting: Greeting): Uint8Array {
  const out = new Writer()
  helloCodec.write(out, {
    versionMin: protocolVersions.min,
    versionMax: protocolVersions.max,
    members: [],
    restoredAtMs: 0,
    backupAgeMs: 0,
    lostAgesMs: [],
    ...configuration,
    ...greeting
  })
  return out.finish()
}

export function decodeHello(bytes: Uint8Array): Hello {
  const {
    versionMin,
    versionMax,
    member,
    timeMs,
    members,
    restoredAtMs,
    backupAgeMs,
    lostAgesMs,
    ...configuration
  } = helloCodec.read(new Reader(bytes))
  return {
    versionMin,
    versionMax,
    configuration,
    greeting: {
      member,
      timeMs,
      ...(members.length > 0 && { members }),
      ...(restoredAtMs > 0 && { restoredAtMs, backupAgeMs, lostAgesMs })
    }
  }
}

export interface Refusal {
  /** A finer code for this peer's own log. It is not sent. */
  readonly reason?: 'cut off'
  readonly code: string
  readonly message: string
}

/**
 * Checks the hello of `peer`, whose key the connection has already proved. `read` decrypts the
 * hello, or throws. The ticket is checked first, so that an unauthenticated peer learns nothing
 * about the cluster, not even how its configuration differs.
 *
 * With `nowMs` 0, the ticket's times are not checked.
 */
export function validateHello(
  own: ClusterConfiguration,
  peer: PeerId,
  read: () => Uint8Array,
  verifier: { verify(peerId: PeerId, bytes: Uint8Array, signature: Uint8Array): boolean },
  nowMs = 0
): { readonly greeting: Greeting } | { readonly refusal: Refusal } {
  try {
    const hello = decodeHello(read())
    const { member } = hello.greeting
    checkTicket(member.ticket, peer, own, verifier, nowMs)
    const refusal = versionRefusal(hello) ?? configurationRefusal(own, hello.configuration)
    if (refusal !== undefined) return { refusal }
    if (member.peerId !== peer || member.issuer !== peer) {
      return {
        refusal: {
          code: 'ERR_NOT_ADMITTED',
          message: 'The hello carries the member record of another peer.'
        }
      }
    }
    // The last argument is a record whose ticket is verified already, as this one's was above.
    checkMember(member, own, verifier, member)
    return {
      greeting: { ...hello.greeting, version: Math.min(hello.versionMax, protocolVersions.max) }
    }
  } catch (error) {
    if (!isStoreError(error)) throw error
    return { refusal: { code: error.code, message: error.message } }
  }
}

/** Both peers show this advice, so it does not say which of the two is "this" one. */
export const upgradeAdvice: string =
  'Upgrade dynamesh on the older peer, and start it again on the same storage. For a page, deploy ' +
  'the upgraded app, and reload. Its data and its unsent writes are kept. See docs/upgrading.md.'

function versionRefusal({ versionMin, versionMax }: Hello): Refusal | undefined {
  const { min, max } = protocolVersions
  if (versionMin <= max && versionMax >= min) return undefined
  const message =
    `Protocol versions do not meet: the refusing peer speaks ${min}..${max}, ` +
    `the refused one ${versionMin}..${versionMax}. ` +
    `So the ${versionMax < min ? 'refused' : 'refusing'} peer is too old. ${upgradeAdvice}`
  return { code: 'ERR_WIRE_UNSUPPORTED', message }
}

/** True for a refusal of {@link versionRefusal} that comes from a peer which is too old. */
export function isFromOlderPeer({ message }: Refusal): boolean {
  const [, itsMax] = /the refusing peer speaks \d+\.\.(\d+),/.exec(message) ?? []
  return itsMax !== undefined && Number(itsMax) < protocolVersions.min
}

function configurationRefusal(
  own: ClusterConfiguration,
  other: ClusterConfiguration
): Refusal | undefined {
  const differences = [
    own.cluster === other.cluster
      ? undefined
      : `cluster ${JSON.stringify(own.cluster)} and ${JSON.stringify(other.cluster)}`,
    own.partitions === other.partitions
      ? undefined
      : `partitions (Q) ${own.partitions} and ${other.partitions}`,
    own.replicas === other.replicas
      ? undefined
      : `replicas (N) ${replicasOption(own.replicas)} and ${replicasOption(other.replicas)}`
  ].filter(difference => difference !== undefined)
  if (differences.length === 0) return undefined
  return {
    code: 'ERR_CLUSTER_CONFIG_MISMATCH',
    message:
      `The peers have different cluster configurations (the refusing peer's first): ` +
      `${differences.join('; ')}.`
  }
}
