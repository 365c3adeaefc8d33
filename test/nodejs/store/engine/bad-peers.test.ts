/**
 * What other peers can get wrong, one test per entry: the error code reported, and that nothing
 * stored is lost. The ids are those of the catalogue of bad inputs that this project keeps with its
 * design.
 */
import { rm } from 'node:fs/promises'
import { expect, onTestFinished, test } from 'vitest'
import { FrameKind } from '../../../../src/adapters/libp2p/frame.ts'
import { ed25519Identity } from '../../../../src/adapters/identity/ed25519-identity.ts'
import { clusterKey } from '../../../../src/adapters/identity/cluster-key.ts'
import { encodeUtf8, Writer } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { Actor, PeerId, RequestId } from '../../../../src/dynamo/core/identifiers.ts'
import type { MemberRecord } from '../../../../src/dynamo/core/members/member-record.ts'
import {
  issueTicket,
  memberTerms,
  type TicketTerms
} from '../../../../src/dynamo/core/members/ticket.ts'
import { emptyContext } from '../../../../src/dynamo/core/versions/causal-context.ts'
import { emptyRecord, type WholeRecord } from '../../../../src/dynamo/core/versions/record.ts'
import { putSibling } from '../../../../src/dynamo/core/versions/puts.ts'
import {
  createSecret,
  type ErrorCode,
  type Peer,
  type PeerOptions
} from '../../../../src/entry/nodejs.ts'
import { helloSeal } from '../../../../src/store/engine/driver/hello-seal.ts'
import { newFolder } from '../../../setup/folders.ts'
import { testRandom } from '../../../setup/network-peers.ts'
import {
  frame,
  greetingOf,
  helloFrame,
  messageFrame,
  recordOf,
  rudeGuest,
  type RudeGuest
} from '../../../setup/rude-guest.ts'
import { addressOf, keyTexts, startPeer } from '../../../setup/peers.ts'
import { nothingEscapes } from '../traps.ts'
import { controlServer } from '../../../../src/platforms/nodejs/control/server.ts'
import { runCommand } from '../../../setup/processes/test-terminal.ts'
import { ringTools } from '../../../../src/platforms/nodejs/control/ring-tools.ts'
import { eventually, until } from '../../../setup/until.ts'

nothingEscapes()

const cluster = 'test'
const [secret, otherSecret] = [createSecret(), createSecret()]
const keys = {
  own: clusterKey(secret, cluster),
  other: clusterKey(otherSecret, cluster),
  elsewhere: clusterKey(secret, 'elsewhere')
}

interface Visit {
  readonly guest: RudeGuest
  readonly host: Peer
}

async function member(
  { guest }: Visit,
  terms: TicketTerms = memberTerms,
  key = keys.own,
  peer?: PeerId
): Promise<MemberRecord> {
  const ticket = issueTicket(cluster, peer ?? guest.identity.peerId, [await key], terms)
  return recordOf({ ...guest.identity, ticket }, cluster)
}

/** What the guest says first, encrypted as all hellos are. */
async function said({ guest }: Visit, greeting: Uint8Array, key = keys.own): Promise<Uint8Array> {
  return helloFrame(helloSeal([await key], testRandom).close(guest.identity.peerId, greeting))
}

const hello = async (visit: Visit, record = member(visit), key = keys.own): Promise<Uint8Array> =>
  said(visit, greetingOf(await record, cluster), key)

/**
 * Replaces the first bytes of a greeting, which hold the protocol versions: a tag and a number
 * each.
 */
async function altered(visit: Visit, start: readonly number[]): Promise<Uint8Array> {
  const greeting = greetingOf(await member(visit), cluster)
  return said(visit, Uint8Array.from([...start, ...greeting.subarray(4)]))
}

function bytesFrame(...bytes: readonly number[]): Uint8Array {
  return frame(FrameKind.message, out => out.raw(Uint8Array.from(bytes)))
}

function pingTwice(): Uint8Array {
  const ping = messageFrame({ type: 'ping', id: 1, timeMs: 0, missed: [] }).subarray(5)
  return bytesFrame(...ping, ...ping)
}

/**
 * A peer's mistake: what it sends, and the code in the host's log (`undefined` if the mistake is
 * tolerated).
 */
type BadPeer = readonly [
  input: string,
  code: ErrorCode | undefined,
  says: (visit: Visit) => unknown,
  told?: RegExp
]

const beforeAdmission: readonly BadPeer[] = [
  [
    'a frame that claims 4 GiB',
    'ERR_WIRE_FRAME_TOO_LARGE',
    () => Uint8Array.of(0xff, 0xff, 0xff, 0xff, 1, 2, 3)
  ],
  [
    'a hello with a number of 11 bytes',
    'ERR_WIRE_BAD_VARINT',
    visit => altered(visit, [8, ...Array<number>(10).fill(0xff), 1])
  ],
  [
    'a hello with garbage behind it',
    'ERR_WIRE_MALFORMED',
    async visit => said(visit, Uint8Array.of(...greetingOf(await member(visit), cluster), 0, 0))
  ],
  [
    'a newer version only',
    'ERR_WIRE_UNSUPPORTED',
    visit => altered(visit, [8, 9, 16, 10]),
    /speaks 7\.\.8, the refused one 9\.\.10/
  ],
  ['a frame of an unknown kind', 'ERR_WIRE_UNEXPECTED', () => frame(99)],
  [
    'a hello with text where a number belongs',
    'ERR_WIRE_MALFORMED',
    visit => altered(visit, [10, 1, 65, 16, 1])
  ],
  [
    "another peer's ticket",
    'ERR_NOT_ADMITTED',
    visit => hello(visit, member(visit, memberTerms, keys.own, visit.host.peerId as PeerId)),
    /ticket/
  ],
  [
    "another peer's whole member record",
    'ERR_NOT_ADMITTED',
    async visit => {
      const stolen = issueTicket(cluster, visit.host.peerId as PeerId, [await keys.own])
      return hello(
        visit,
        Promise.resolve(
          recordOf(
            { ...visit.guest.identity, peerId: visit.host.peerId as PeerId, ticket: stolen },
            cluster
          )
        )
      )
    },
    /ticket/
  ],
  [
    'a hello that is not encrypted',
    'ERR_NOT_ADMITTED',
    async visit => helloFrame(Uint8Array.of(0, ...greetingOf(await member(visit), cluster))),
    /secret/
  ],
  [
    'no ticket',
    'ERR_NOT_ADMITTED',
    visit => hello(visit, Promise.resolve(recordOf(visit.guest.identity, cluster))),
    /secret/
  ],
  [
    'a ticket by another secret',
    'ERR_NOT_ADMITTED',
    visit => hello(visit, member(visit, memberTerms, keys.other), keys.other),
    /another secret/
  ],
  [
    'a ticket of another cluster',
    'ERR_NOT_ADMITTED',
    visit => hello(visit, member(visit, memberTerms, keys.elsewhere), keys.elsewhere),
    /cluster name/
  ],
  [
    'a ticket that has expired',
    'ERR_NOT_ADMITTED',
    visit => hello(visit, member(visit, { ...memberTerms, expiresMs: 1000 })),
    /expired/
  ],
  [
    'a ticket with a wrong signature in a hello that is right',
    'ERR_NOT_ADMITTED',
    visit => hello(visit, member(visit, memberTerms, keys.other)),
    /ticket/
  ],
  [
    'another number of replicas',
    'ERR_CLUSTER_CONFIG_MISMATCH',
    async visit => said(visit, greetingOf(await member(visit), cluster, 5)),
    /3 and 5/
  ]
]

const afterAdmission: readonly BadPeer[] = [
  [
    'a message that claims 4 GiB',
    'ERR_WIRE_FRAME_TOO_LARGE',
    () => Uint8Array.of(0xff, 0xff, 0xff, 0xff, 0)
  ],
  [
    'a message with a number that is not in its shortest form',
    'ERR_WIRE_BAD_VARINT',
    () => bytesFrame(0x8a, 0)
  ],
  ['two messages in one frame', 'ERR_WIRE_TRAILING_BYTES', pingTwice],
  [
    'a message of an unknown type',
    'ERR_WIRE_UNSUPPORTED',
    () => frame(FrameKind.message, out => out.message(999, body => body.uint(1, 1)))
  ],
  [
    'a message with text where a number belongs',
    'ERR_WIRE_MALFORMED',
    () => bytesFrame(...nested(out => out.string(1, 'id')))
  ],
  [
    'a member record with a wrong signature',
    undefined,
    () => {
      const record = {
        ...recordOf(ed25519Identity(testRandom.bytes(32)), cluster),
        signature: new Uint8Array(64).fill(1)
      }
      return messageFrame({ type: 'view-records', records: [record], wanted: [] })
    }
  ],
  [
    'an answer that nobody asked for',
    undefined,
    () => messageFrame({ type: 'replicated', alone: [], more: [], id: 77, status: 'ok' })
  ],
  [
    'credit for bytes that it was not sent',
    'ERR_WIRE_UNEXPECTED',
    () => frame(FrameKind.credit, out => out.uint(1, 1e9))
  ]
]

/** The body of a ping, wrapped as one. */
function nested(body: (out: Writer) => void): Uint8Array {
  const out = new Writer()
  const number = messageFrame({ type: 'ping', id: 1, timeMs: 0, missed: [] })[5] ?? 0
  out.message(number >> 3, body)
  return out.finish()
}

async function meet(
  options: Partial<PeerOptions> = {}
): Promise<
  Visit & { readonly warnings: readonly { readonly code?: string; readonly message?: string }[] }
> {
  const warnings: object[] = []
  const logger = {
    debug: () => {},
    info: () => {},
    warn: (_what: string, details?: object) => void warnings.push(details ?? {})
  }
  const host = await startPeer({ cluster, secret, logger, ...options })
  await host.put('k', undefined, 'kept')
  const guest = await rudeGuest(addressOf(host))
  onTestFinished(() => guest.leave())
  host.addEventListener(
    'error',
    ({ detail }) => void warnings.push({ code: `again ${detail.code}` })
  )
  return { host, guest, warnings }
}

const rows = [
  ...beforeAdmission.map(row => [false, ...row] as const),
  ...afterAdmission.map(row => [true, ...row] as const)
]

test.each(
  rows.map(([isMember, input, code, says, told]) => ({ isMember, input, code, says, told }))
)('$input: $code', async ({ isMember, code, says, told }) => {
  const { host, guest, warnings } = await meet()
  const visit = { host, guest }
  if (isMember) guest.say(await hello(visit), frame(FrameKind.admit))
  guest.say((await says(visit)) as Uint8Array)
  if (code === undefined) {
    await host.put('k2', undefined, 'later')
    expect([guest.isHeard(), warnings]).toEqual([true, []])
  } else {
    await until(() => !guest.isHeard())
    expect(warnings.map(warning => warning.code)).toContain(code)
    if (told !== undefined)
      expect(warnings.find(warning => warning.code === code)?.message).toMatch(told)
  }
  expect((await keyTexts(host))[0]).toBe('k')
  expect((await host.get('k')).texts).toEqual(['kept'])
  expect(warnings.filter(warning => warning.code?.startsWith('again') === true)).toEqual([])
})

const write = {
  dot: { actor: `${'ab'.repeat(8)}00000001` as Actor, counter: 1 },
  value: encodeUtf8('replayed'),
  wallTime: 1,
  clusterMs: 1,
  request: 'cd'.repeat(16) as RequestId
}

/**
 * Sends a copy until the host answers with `status`. A host that has just started reports busy
 * until it knows how long it was away.
 */
async function replicate(
  guest: RudeGuest,
  record: WholeRecord,
  status: string,
  hintFor: readonly PeerId[] = []
): Promise<void> {
  const ask = async (): Promise<void> => {
    asked += 1
    const id = asked
    guest.say(
      messageFrame({
        type: 'replicate',
        isConditional: false,
        more: [],
        id,
        key: encodeUtf8('copied'),
        record,
        hintFor,
        isOwn: true,
        timeoutMs: 0
      })
    )
    const answer = await until(() =>
      guest.heard.find(heard => heard.type === 'replicated' && heard.id === id)
    )
    expect(answer).toMatchObject({ status })
  }
  await eventually(ask)
}

let asked = 0

test('another value under the dot of a stored one: the higher request id wins, the sender is reported, and the next write replaces it', async () => {
  const { host, guest, warnings } = await meet()
  const events: object[] = []
  host.addEventListener('peer:misconduct', ({ detail }) => void events.push(detail))
  guest.say(await hello({ host, guest }), frame(FrameKind.admit))
  const first = putSibling(emptyRecord, emptyContext, write) as WholeRecord
  const other = { ...write, value: encodeUtf8('another'), request: 'ef'.repeat(16) as RequestId }
  await replicate(guest, first, 'ok')
  await replicate(guest, putSibling(emptyRecord, emptyContext, other), 'ok')
  const read = await host.get('copied')
  expect(read.texts).toEqual(['another'])
  expect(host.status().misconduct).toMatchObject([
    { kind: 'equivocation', culprit: guest.identity.peerId, key: 'copied' }
  ])
  expect([events, warnings]).toEqual([host.status().misconduct, host.status().misconduct])
  const folder = newFolder('liar')
  const server = await controlServer(Object.assign(host, ringTools(host)), folder)
  onTestFinished(() => server.close(async () => {}).then(() => rm(folder, { recursive: true })))
  const { text } = await runCommand(['status', '--data', folder])
  for (const told of [
    `equivocation by ${guest.identity.peerId}`,
    'key "copied"',
    write.request,
    other.request
  ])
    expect(text).toContain(told)
  await host.put('copied', read.context, 'later')
  expect((await host.get('copied')).texts).toEqual(['later'])
})

test.each([
  {
    input: 'a copy for a peer that owns nothing',
    isOwner: false,
    hintFor: [],
    status: 'not-owner'
  },
  {
    input: 'a hint for somebody who never was a member',
    isOwner: true,
    hintFor: ['nobody' as PeerId],
    status: 'not-owner'
  },
  { input: 'the same copy again', isOwner: true, hintFor: [], status: 'ok' }
] as const)('$input: $status', async ({ isOwner, hintFor, status }) => {
  const owner = isOwner ? undefined : await startPeer({ cluster, secret })
  const { host, guest } = await meet(
    owner === undefined ? {} : { weight: 0, join: [addressOf(owner)] }
  )
  guest.say(await hello({ host, guest }), frame(FrameKind.admit))
  const record = putSibling(emptyRecord, emptyContext, write) as WholeRecord
  await replicate(guest, record, status, hintFor)
  await replicate(guest, record, status, hintFor)
  expect(guest.isHeard()).toBe(true)
  expect((await host.get('copied')).texts).toEqual(status === 'ok' ? ['replayed'] : [])
})
