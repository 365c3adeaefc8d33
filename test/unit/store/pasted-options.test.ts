/** Options as people paste them into a program or its environment. */
import { runInNewContext } from 'node:vm'
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { describe, expect, test } from 'vitest'
import { checkAddress, isLocal } from '../../../src/adapters/libp2p/addresses.ts'
import { memberNamed } from '../../../src/dynamo/core/members/member-name.ts'
import { browserDefaults } from '../../../src/platforms/browser/browser-defaults.ts'
import { authorityOf, createKey, issueTicket } from '../../../src/platforms/nodejs/authority.ts'
import { createSecret } from '../../../src/platforms/secret.ts'
import { parseTicketText, ticketText } from '../../../src/store/engine/access/ticket-text.ts'
import { issuesOf } from '../../../src/store/crdt/schema.ts'
import {
  checkPeerOptions,
  type CheckedPeerOptions
} from '../../../src/store/engine/input/options.ts'
import { addressCheck } from '../../../src/store/engine/input/usable-addresses.ts'
import { optionWarnings } from '../../../src/store/engine/input/option-warnings.ts'

const [secret, key] = [createSecret(), createKey()]
const authority = authorityOf(key)
const ticket = issueTicket(key, { cluster: 'shop', peerId: authority, role: 'replica' })
const address = `/ip4/127.0.0.1/tcp/4301/p2p/${authority}`

function checked(options: object): CheckedPeerOptions & { doubts: readonly string[] } {
  const given = checkPeerOptions(
    { defaults: browserDefaults },
    { cluster: 'shop', storage: 'memory', ...options },
    addressCheck({ isLocal, checkAddress })
  )
  return { ...given, doubts: optionWarnings(given) }
}

const wrapped = (text: string, gap: string): string => text.replace(/.{20}(?=.)/g, `$&${gap}`)
const pastings: Readonly<Record<string, (text: string) => string>> = {
  'with spaces and a byte order mark': text => `\uFEFF ${text} \r\n`,
  'with a zero-width space': text => `${text}\u200b`,
  'in quotes': text => `"${text}"`,
  'in the quotes of a word processor': text => `“${text}”`,
  'in a sentence': text => `(${text}).`,
  'after a name': text => `export NAME='${text}'`,
  'between comments': text => `# for the edge\n${text} # new\n// see the wiki`,
  'wrapped by a mail program': text => wrapped(text, '\r\n  ')
}

describe.each(Object.entries(pastings))('pasted %s', (_how, paste) => {
  test('a key, a ticket, an authority and a member stay the same', () => {
    expect(authorityOf(paste(key))).toBe(authority)
    expect(ticketText(parseTicketText(paste(ticket)))).toBe(ticket)
    expect(checked({ authority: paste(authority), ticket }).authorities).toEqual([authority])
    expect(memberNamed([{ peerId: authority, status: 'up' }], paste(authority)).peerId).toBe(
      authority
    )
  })

  test.each([address, 'https://shop.example:8443/peers'])('the address %s stays the same', text => {
    expect(checked({ secret, join: paste(text) }).join).toEqual([text])
  })
})

test('a ticket is read from the JSON that the command prints, and from a quoted mail', () => {
  for (const text of [JSON.stringify({ ticket }), `> ${wrapped(ticket, '\n> ')}`])
    expect(ticketText(parseTicketText(text))).toBe(ticket)
})

test.each([
  [ticket.slice(0, -9), 'cut short'],
  [key, 'the key of a cluster'],
  ['# none yet', 'only comments']
])('what is no ticket is refused with the cause (%#)', (text, cause) => {
  expect(() => parseTicketText(text)).toThrow(cause)
})

describe('a join address', () => {
  test.each([
    ['https://shop.example//', ['https://shop.example']],
    ['https://shop.example/dynamesh.json', ['https://shop.example']],
    ['https://shop.example.', ['https://shop.example.']],
    ['https://shop.example/my app', ['https://shop.example/my app']],
    ['http://[::1]', ['http://[::1]']],
    ['ws://127.0.0.1:4302/', ['http://127.0.0.1:4302']],
    ['wss://shop.example', ['https://shop.example']],
    [`> ${wrapped(address, '\r\n> ')}`, [address]],
    ['https://shop.example:8443<https://shop.example:8443/>', ['https://shop.example:8443']],
    ['[the shop](https://shop.example)', ['https://shop.example']],
    [`${address}, https://shop.example\n${address}`, [address, 'https://shop.example', address]],
    [`["${address}","https://shop.example"]`, [address, 'https://shop.example']]
  ])('like %j is understood (%#)', (join, expected) => {
    expect(checked({ secret, join }).join).toEqual(expected)
  })

  test.each([
    ' "https://shop.example" ',
    'wss://shop.example',
    `${address} /dns4/shop.example/tcp/1`
  ])('like %j does not take a cluster without a secret beyond this machine', join =>
    expect(() => checked({ join })).toThrow(
      expect.objectContaining({ code: 'ERR_SECRET_REQUIRED' })
    )
  )
})

describe('a text that may be meant as it is', () => {
  const doubts = [expect.stringMatching(/Take that away, or.*dynamesh-exact:/)]

  test.each([`"${secret}"`, `DYNAMESH_SECRET=${secret}`, `# ${secret}`, `${secret}.`])(
    'stays the secret that it was, and is in doubt unless it is marked (%#)',
    text => {
      expect(checked({ secret: text })).toMatchObject({ secrets: [text], doubts })
      expect(checked({ secret: `dynamesh-exact:${text}` })).toMatchObject({
        secrets: [text],
        doubts: []
      })
    }
  )

  test.each(['eu-west ', 'eu-west\r', '"eu-west"', 'eu\u00a0west', 'ZONE=eu-west'])(
    'like %j stays the zone that it was, and is in doubt unless it is marked',
    zone => {
      expect(checked({ zone })).toMatchObject({ zone, doubts })
      expect(checked({ zone: `dynamesh-exact:${zone}` })).toMatchObject({ zone, doubts: [] })
    }
  )

  test('needs no mark when nothing seems to be added to it', () => {
    for (const text of [
      `shop:${secret}`,
      secret + createSecret(),
      '#k9$Lm=2xQ!vR7&pZ4wT@',
      'Xk3=9f$Lm2xQ!vR7&pZ4"'
    ])
      expect(checked({ secret: ` ${text}\r\n` })).toMatchObject({ secrets: [text], doubts: [] })
    for (const zone of ['eu west 1', 'zürich', 'rack=7', 'می\u200cخانه'])
      expect(checked({ zone })).toMatchObject({ zone, doubts: [] })
  })
})

test('a whole secret file in the option is refused without the advice to make a new secret', () => {
  expect(() => checked({ secret: `# the shop\n${secret}\n` })).toThrow(
    /Leave out lines of comment(?!.*dynamesh secret)/
  )
})

test('a schema that answers later is refused, also with the promise of another realm', () => {
  for (const later of [
    Promise.resolve({ issues: [] }),
    runInNewContext('Promise.resolve({ issues: [] })') as Promise<never>
  ]) {
    const schema: StandardSchemaV1 = {
      '~standard': { version: 1, vendor: 'later', validate: () => later }
    }
    expect(() => issuesOf(schema, 1)).toThrow(/asynchronous.*validateSync/)
  }
})
