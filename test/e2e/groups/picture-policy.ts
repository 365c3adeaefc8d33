/** Tries a page's Content Security Policy. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Page } from 'playwright'

/** True if the page, when it is made to show a picture from another port, does not ask for it. */
export async function isPictureBlocked(page: Page): Promise<boolean> {
  let wasAsked = false
  await using server = createServer((_request, response) => {
    wasAsked = true
    response.writeHead(404, { connection: 'close' }).end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const src = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  await page.evaluate(
    address =>
      new Promise<void>(done =>
        Object.assign(new Image(), { onerror: () => done(), src: address })
      ),
    src
  )
  return !wasAsked
}
