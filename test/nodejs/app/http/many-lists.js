/** Polls many lists over one connection, as the reference advises. `guide.test.ts` runs it. */

/** @typedef {{ error?: Error, cursor: string, isCurrent: boolean }} Page */

const cursors = new Map()

/**
 * One round. Call it again a second after it has ended, or has failed.
 *
 * @param {readonly string[]} urls
 * @param {(url: string, page: Page) => void} onPage
 */
export async function catchUp(urls, onPage) {
  for (const url of urls) {
    for await (const page of pagesOf(url, cursors.get(url) ?? '')) {
      if (page.error) throw new Error(page.error.message)
      onPage(url, page)
      cursors.set(url, page.cursor)
      if (page.isCurrent) break
    }
  }
}

/** @returns {AsyncGenerator<Page, void, void>} */
async function* pagesOf(url, cursor) {
  const response = await fetch(url, { headers: { 'Last-Event-ID': cursor } })
  if (!response.ok) return yield await response.json()
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
  try {
    for (let rest = '', part; !(part = await reader.read()).done;) {
      const lines = (rest + part.value).split('\n')
      rest = lines.pop()
      for (const line of lines) if (line.startsWith('data: ')) yield JSON.parse(line.slice(6))
    }
  } finally {
    await reader.cancel() // frees the connection
  }
}
