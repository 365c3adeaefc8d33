/** The page of the guide "Browsers alone". */
import { createPeer, flag, readInvite, record, text } from '../../../src/entry/browser-split.ts'
import { batchesOfItems, hasMailbox, observed, show, size } from './list.ts'

async function start(): Promise<void> {
  const invite = readInvite(location.hash)
  if (invite === undefined) throw new Error('The link has no invite.')
  const peer = await createPeer({
    ...invite,
    storage: invite.cluster,
    mailbox: hasMailbox
  })
  const items = peer.collection('items', { of: record({ title: text(), done: flag() }) })
  items.live().subscribe(({ entries }) => show(entries.length, entries[0]?.value.title))
  peer.group().subscribe(({ online }) => (document.title = `${online.length} online`))
  observed.app = {
    fill: async () => {
      for (const batch of batchesOfItems())
        await Promise.all(batch.map(([id, item]) => items.put(id, item)))
    },
    edit: (title, index = 0) =>
      items.update(`item-${index}`, old => ({ done: false, ...old, title })),
    isUploaded: () => !hasMailbox || peer.group().snapshot().isInMailbox === true,
    isStored: () => peer.status().keys >= size,
    directLinks: () => peer.status().links.filter(({ way }) => way === 'direct').length
  }
}

void start()
