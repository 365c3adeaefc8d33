/** Options as people paste them into a program or its environment. */
import { runInNewContext } from 'node:vm'
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { describe, expect, test } from 'vitest'
import { checkAddress, isLocal } from '../../../src/adapters/libp2p/addresses.ts'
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

const [secret, key] = [createSecret(), createKey()]
const authority = authorityOf(key)
const ticket = issueTicket(key, { cluster: 'shop', peerId: authority, role: 'replica' })
const address = `/ip4/127.0.0.1/tcp/4301/p2p/${authority}`

function checked(options: object): CheckedPeerOptions {
  return checkPeerOptions(
    { defaults: browserDefaults },
    { cluster: 'shop', storage: 'memory', ...options },
    addressCheck({ isLocal, checkAddress })
  )
}

const wrapped = (text: string, gap: string): string => text.replace(/.{20}(?=.)/g, `$&${gap}`)
const pastings: Readonly<Record<string, (text: string) => string>> = {
  'with spaces and a byte order mark': text => `\uFEFF ${text} \r\n`,
  'between comments': text => `# for the edge\n${text}\n#see the wiki`,
  'wrapped by a mail program': text => wrapped(text, '\r\n  ')
}

describe.each(Object.entries(pastings))('pasted %s', (_how, paste) => {
  test('a key, a ticket and an authority stay the same', () => {
    expect(authorityOf(paste(key))).toBe(authority)
    expect(ticketText(parseTicketText(paste(ticket)))).toBe(ticket)
    expect(checked({ authority: paste(authority), ticket }).authorities).toEqual([authority])
  })

  test.each([address, 'https://shop.example:8443/peers'])('the address %s stays the same', text => {
    expect(checked({ secret, join: paste(text) }).join).toEqual([text])
  })
})

const additions: Readonly<Record<string, (text: string) => string>> = {
  'with a zero-width space': text => `${text}\u200b`,
  'in quotes': text => `"${text}"`,
  'in the quotes of a word processor': text => `“${text}”`,
  'in a sentence': text => `(${text}).`,
  'after a name': text => `export NAME='${text}'`,
  'before a comment': text => `${text} # new`,
  'in JSON': text => JSON.stringify({ text }),
  'in a quoted mail': text => `> ${wrapped(text, '\n> ')}`
}

describe.each(Object.entries(additions))('pasted %s', (_how, paste) => {
  test('a key, a ticket and an authority are refused with the cause, and are not quoted', () => {
    for (const [token, use] of [
      [key, () => authorityOf(paste(key))],
      [ticket, () => parseTicketText(paste(ticket))],
      [authority, () => checked({ authority: paste(authority), ticket })]
    ] as const) {
      expect(use).toThrow(/other text.*quotes|quotes or other text/)
      expect(use).not.toThrow(token.slice(22, 38))
    }
  })

  test('an address is refused', () => {
    expect(() => checked({ secret, join: paste(address) })).toThrow(
      expect.objectContaining({ code: 'ERR_BOOTSTRAP_ADDR' })
    )
  })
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
    [`${address}, https://shop.example\n${address}`, [address, 'https://shop.example', address]],
    [`# https://old.example\n${address}`, [address]]
  ])('like %j is understood (%#)', (join, expected) => {
    expect(checked({ secret, join }).join).toEqual(expected)
  })

  test.each([
    ' https://shop.example ',
    'wss://shop.example',
    `${address} /dns4/shop.example/tcp/1`
  ])('like %j does not take a cluster without a secret beyond this machine', join =>
    expect(() => checked({ join })).toThrow(
      expect.objectContaining({ code: 'ERR_SECRET_REQUIRED' })
    )
  )
})

describe('an option is taken as it is written, with or without the mark', () => {
  test.each([`"${secret}"`, `DYNAMESH_SECRET=${secret}`, `# ${secret}`, `${secret}.`])(
    'if it is a secret (%#)',
    text => {
      for (const given of [text, ` ${text}\r\n`, `dynamesh-exact:${text}`])
        expect(checked({ secret: given }).secrets).toEqual([text])
    }
  )

  test.each(['eu-west ', 'eu-west\r', '"eu-west"', 'eu\u00a0west', 'ZONE=eu-west', 'zürich'])(
    'if it is the zone %j',
    zone => {
      for (const given of [zone, `dynamesh-exact:${zone}`])
        expect(checked({ zone: given }).zone).toBe(zone)
    }
  )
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
