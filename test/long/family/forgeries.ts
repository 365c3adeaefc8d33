/** Runs in Chromium: what a member's modified page writes to pass for somebody else. */
import type { Peer } from '../../../src/entry/browser-split.ts'
import { recordListOf } from '../../../src/store/support/history-lists.ts'

const signatureDigits = 128
const stampDigits = 16

async function digestOf(text: string): Promise<string> {
  const hash = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(text))
  const digits = Array.from(new Uint8Array(hash), byte => byte.toString(16).padStart(2, '0'))
  return digits.join('').slice(0, 32)
}

/** Copies each manifest of "recipes" under the victim's id, and puts the copy beside the original too. */
export async function forgeRecords(peer: Peer, victimId: string): Promise<number> {
  const list = recordListOf('recipes', 'time')
  const { entries } = await peer.range(list, { limit: 1000 })
  for (const { itemText: id = '', texts } of entries) {
    const [original = ''] = texts
    const body = JSON.parse(original.slice(signatureDigits)) as object
    const forged = original.slice(0, signatureDigits) + JSON.stringify({ ...body, user: victimId })
    for (const item of [id, id.slice(0, stampDigits) + (await digestOf(forged))])
      await peer.put([list, item], null, forged)
  }
  return entries.length
}

/** Writes cards that rename the victim, and that make the forger's key one of the victim's. */
export async function forgeCards(peer: Peer, victimId: string, ownId: string): Promise<void> {
  const list = 'dynamesh.people'
  const { entries } = await peer.range(list, { limit: 1000 })
  for (const { itemText: id = '', texts } of entries) {
    // The list also has the plain text that tells of a lockout.
    const card = JSON.parse(texts.find(text => text?.startsWith('{')) ?? '{}') as {
      person?: string
    }
    const forged =
      card.person === victimId
        ? { ...card, name: { text: 'Forged', version: 1000 } }
        : card.person === ownId && { ...card, sameAs: victimId }
    if (forged) await peer.put([list, `${id} forged`], null, JSON.stringify(forged))
  }
}
