/** Invite links. Those that name their cluster are also tried in `e2e/web/page-words.test.ts`. */
import { createHash, createHmac } from 'node:crypto'
import { inspect } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createInvite, replaceInvite } from '../../../src/platforms/invite.ts'
import type { InviteOptions } from '../../../src/store/api/invite.ts'
import { inviteLink, inviteOf, readInvite } from '../../../src/store/engine/invite/invite.ts'
import { readNamedInvite } from '../../../src/store/engine/invite/named-invite.ts'
import { readOnlyInvite } from '../../../src/store/peer/read-only-invite.ts'
import { isReadOnly, supersedes } from '../../../src/store/peer/derived-invites.ts'
import { checkBrowser } from '../../../src/store/support/browser-check.ts'
import { mailboxKeys } from '../../../src/store/mailbox/format/keys.ts'

const secret = 'k7mqp-x2vr9-hd4tn-8wzbe-c5yfj'
const relays = ['https://relay.example', 'https://other.example:8443/relay']
const invite = inviteOf(secret, { relays })
const page = 'https://list.example/app?lang=en'
const link = inviteLink(`${page}#old`, invite)
const { hash: fragment } = new URL(link)

function expectRefused(text: string, read: (link: string) => unknown = readInvite): void {
  let outcome: unknown
  try {
    outcome = read(text)
  } catch (error) {
    outcome = error
  }
  expect(outcome, text).toMatchObject({ code: 'ERR_INVITE' })
  expect(inspect(outcome, { depth: 9 })).not.toMatch(new RegExp(secret.replaceAll('-', '|')))
}

/** A link whose checksum is right, whatever its fields are. */
function forged(fields: Readonly<Record<'secret' | 'relay' | 'replicas', string>>): string {
  const summed = ['dynamesh invite checksum', fields.secret, fields.replicas, fields.relay]
  const check = createHash('sha256').update(JSON.stringify(summed)).digest('hex').slice(0, 8)
  return `#${new URLSearchParams({ ...fields, check }).toString()}`
}

test('a link has the whole invite in its fragment', () => {
  expect(link).toBe(page + fragment)
  for (const given of [link, new URL(link), fragment, fragment.slice(1)])
    expect(readInvite(given)).toEqual(invite)
  expect(readInvite(inviteLink('', createInvite({ relays, replicas: 5 })))?.replicas).toBe(5)
})

test('a link that was sent once keeps its cluster, which names the storage', () => {
  const sent = `#secret=${secret}&relay=https%3A%2F%2Frelay.example&replicas=all&check=be53f9bf`
  expect(readInvite(sent)).toEqual({
    cluster: 'group-8d8c9015df2a63521c2b5e2e616675e4',
    secret,
    relays: ['https://relay.example'],
    replicas: 'all'
  })
})

test('a route of the app in the fragment is no invite', () => {
  expect(readInvite('#/view?zoom=1&cluster=3')).toBeUndefined()
})

test('each new invite has a cluster of its own, and keeps it at another relay', () => {
  expect(createInvite({ relays }).cluster).not.toBe(createInvite({ relays }).cluster)
  const moved = { ...invite, relays: ['https://new.example'] }
  expect(readInvite(inviteLink(page, moved))).toEqual(moved)
})

test.each(['', '#', '#top', '#/lists?check=1&relay=2', page, `${page}&secret=1`])(
  '%j has no invite',
  text => expect(readInvite(text)).toBeUndefined()
)

test('a link is the same after a sentence, a mail program or a messenger has changed it', () => {
  const wrapped = ['\r\n', '\n  ', '%20'].flatMap(gap =>
    Array.from(fragment, (_, at) => fragment.slice(0, at + 1) + gap + fragment.slice(at + 1))
  )
  const ended = ['.', ').', '%3E', '%E2%80%9D', '/', '&utm_source=mail'].map(end => link + end)
  const others = [`<${link}>`, `"${link}"`, link.replaceAll('&', '&amp;'), decodeURIComponent(link)]
  for (const text of [...wrapped, ...ended, ...others])
    expect(readInvite(text), text).toEqual(invite)
})

test('a link is refused wherever it was cut, and whichever character is wrong or missing', () => {
  for (let at = 1; at < fragment.length; at++) {
    if (at >= '#secret'.length) expectRefused(fragment.slice(0, at))
    for (const typo of ['', 'G'])
      expectRefused(fragment.slice(0, at) + typo + fragment.slice(at + 1))
  }
})

test('a link that is escaped, in capitals, huge or followed by another is refused', () => {
  expectRefused(link.replace('#', '%23'))
  expectRefused(link.replace('#', '?'))
  expectRefused(`#${encodeURIComponent(fragment.slice(1))}`)
  expectRefused(link.toUpperCase())
  expectRefused(link + ' '.repeat(100_000))
  expectRefused(`${link}\n${inviteLink(page, createInvite({ relays }))}`)
})

test("a link cannot name another group's storage, or a path", () => {
  const other = createInvite({ relays })
  for (const cluster of [invite.cluster, '../../home']) {
    expectRefused(`${inviteLink(page, other)}&cluster=${cluster}`)
    expect(() => inviteLink(page, { ...other, cluster })).toThrow('derived from its secret')
  }
})

test('a right checksum does not excuse a wrong field', () => {
  const fields = { secret, relay: 'https://relay.example', replicas: 'all' }
  expect(readInvite(forged(fields))?.cluster).toBe(invite.cluster)
  for (const wrong of [
    { secret: '' },
    { secret: 'password' },
    { relay: `file:///${secret}` },
    { replicas: '0' },
    { replicas: secret }
  ])
    expectRefused(forged({ ...fields, ...wrong }))
})

test('the refusal of a named invite does not quote a secret that has slipped into an address', () => {
  expectRefused(`#cluster=shop&join=/ip4/%26secret=${secret}`, readNamedInvite)
})

test.each([undefined, {}, { relays: [] }, { relays, replicas: 0 }, { relays, cluster: 'shop' }])(
  'createInvite refuses %j',
  options => {
    expect(() => createInvite(options as InviteOptions)).toThrow(
      expect.objectContaining({ code: 'ERR_OPTIONS' })
    )
  }
)

test('each kind of link is whole behind a hash router, and before a tracker', () => {
  const routes = [
    '',
    '/',
    '!',
    '!/',
    '?',
    '/list?',
    '/list/',
    '/#',
    '/list?tab=2&',
    '/a?b=c#',
    '%2F'
  ]
  const ends = ['', '?utm_source=mail&utm_medium=letter', '#_=_', '#/', '/list', '%3Futm_source=a']
  for (const each of [invite, readOnlyInvite(invite), replaceInvite(invite)]) {
    const fields = new URLSearchParams(inviteLink('', each).slice(1))
    for (const text of routes.flatMap(route => ends.map(end => route + fields.toString() + end)))
      expect(readInvite(`${page}#${text}`), text).toEqual(each)
    expectRefused(`#/list?${fields.toString().slice(0, 50)}`)
    fields.sort()
    expect(readInvite(`#/list?${fields.toString()}?utm_source=mail`)).toEqual(each)
  }
  expect(readInvite(`#/login?secret=${secret}`)).toBeUndefined()
  const named = { cluster: 'shop', secret, join: [`/dns4/a.example/p2p/${'b'.repeat(50)}`] }
  expect(readNamedInvite(`${inviteLink(page, named).replace('#', '#/list?')}?utm=a`)).toEqual(named)
})

test('a read-only secret is the id and the read key of the mailbox, and names its own storage', () => {
  const view = readOnlyInvite(invite)
  const { id, readKey } = mailboxKeys(secret, invite.cluster)
  expect(view.secret).toBe(`view-${id}${Buffer.from(readKey).toString('hex')}`)
  expect(view.cluster).not.toBe(invite.cluster)
  expect(readOnlyInvite(view)).toEqual(view)
  expect([invite, view].map(isReadOnly)).toEqual([false, true])
  expect(() => replaceInvite(view)).toThrow('read-only')
  expect(() => readOnlyInvite({ ...invite, replicas: 3 })).toThrow("replicas: 'all'")
})

test('a link supersedes earlier ones and its read-only form, but never takes the right to write', () => {
  const next = replaceInvite(invite)
  const all = { invite, view: readOnlyInvite(invite), next, nextView: readOnlyInvite(next) }
  const supersededBy = (link: typeof invite): readonly string[] =>
    Object.entries(all).flatMap(([name, old]) => (supersedes(link, old) ? name : []))
  expect(Object.values(all).map(supersededBy)).toEqual([
    ['view'],
    [],
    ['invite', 'view', 'nextView'],
    ['view']
  ])
  expect(supersededBy(replaceInvite(next))).toEqual(Object.keys(all))
  expect(supersededBy(replaceInvite(createInvite({ relays })))).toEqual([])
})

test('a new link has only a keyed hash of each of the last eight', () => {
  const { readKey } = mailboxKeys(secret, invite.cluster)
  const hash = createHmac('sha256', readKey).update('dynamesh replaced link 1').digest('hex')
  let next = replaceInvite(invite)
  expect(next).toEqual({
    ...inviteOf(next.secret, { relays }),
    replaces: [hash.slice(0, 16)],
    firstCluster: invite.cluster
  })
  expect(next.secret).not.toBe(replaceInvite(invite).secret)
  expectRefused(inviteLink(page, next).replace(hash.slice(0, 16), hash.slice(1, 17)))
  expectRefused(inviteLink(page, next).replace(invite.cluster, next.cluster))
  for (let count = 1; count <= 9; count++, next = replaceInvite(next))
    expect(supersedes(next, invite)).toBe(count <= 8)
})

test('an old browser reads a good link, and is told that it is too old', () => {
  onTestFinished(() => void vi.unstubAllGlobals())
  vi.stubGlobal('isSecureContext', true)
  checkBrowser()
  // Firefox 124 has all else, but cannot list its databases.
  vi.stubGlobal('IDBFactory', Object)
  expect(checkBrowser).toThrow('Firefox 126')
  vi.stubGlobal('IDBFactory', undefined)
  vi.stubGlobal('URL', Object.assign(class extends URL {}, { canParse: undefined }))
  expect([readInvite(''), readInvite(link)]).toEqual([undefined, invite])
  expect(checkBrowser).toThrow('This browser is too old')
})

test.each([invite, readOnlyInvite(invite), replaceInvite(invite)])(
  "link %# is whole in a message, shown twice, or with the app's own fields",
  each => {
    const whole = inviteLink(page, each)
    const own = 'first=Ada&replaces=old-list'
    const ends = [' see you at six', '\r\nbe there', `<${whole}>`, '\r\nIconIndex=0', `&${own}`]
    const texts = [
      ...ends.map(end => `Our list: ${whole}${end}`),
      `Room #4: [${whole}](${whole}) Tea & cake?`,
      whole.replace('#', `#/join?${own}&`)
    ]
    for (const text of texts) expect(readInvite(text), text).toEqual(each)
    expectRefused(`${whole.slice(0, -1)} see you at six`)
  }
)

test("a damaged field of a replaced link does not pass for the app's own", () => {
  const whole = inviteLink(page, replaceInvite(invite))
  for (const name of ['first=', 'replaces=']) expectRefused(whole.replace(name, `${name}G`))
})

test("an app's own roster does no harm in a link", () => {
  expect(readInvite(`${inviteLink(page, invite)}&roster=juniors`)).toEqual(invite)
})

test.each<object>([{ roster: ['Ada', 'Ben'] }, { roster: 'seniors' }])(
  'an invite whose roster is no id of an owner is refused: %j',
  team => {
    expect(() => inviteLink(page, { ...invite, ...team })).toThrow(/roster.*another name/)
  }
)
