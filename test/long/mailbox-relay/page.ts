/** What only a browser shows: CORS, `keepalive`, and the answers that a page may not read. */
import assert from 'node:assert/strict'
import { chmodSync } from 'node:fs'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { chromium } from 'playwright'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { toHex } from '../../../src/dynamo/core/bytes/bytes.ts'
import { ensurePrograms } from '../../setup/debian.ts'
import { folderUntilExit } from '../../setup/folders.ts'
import { launchOptions } from '../../setup/launch.ts'
import { replaced, runNginx } from '../../setup/links/local-proxies.ts'
import { relayProcess } from '../../setup/relay/mailbox-relay-process.ts'
import { MailboxWriter } from '../../setup/relay/mailbox-writer.ts'
import { deployFile, samplesOf } from '../../setup/scrape.ts'
import { serveTabPage } from '../../setup/tab-page.ts'
import { tcpProxy } from '../../setup/links/tcp-proxy.ts'

/** Uploads at 64 kbit/s. */
function slowly(client: Socket, server: Socket): void {
  const carry = async (): Promise<void> => {
    for await (const chunk of client as AsyncIterable<Buffer>)
      for (let at = 0; at < chunk.length; at += 800) {
        server.write(chunk.subarray(at, at + 800))
        await sleep(100)
      }
  }
  server.pipe(client)
  carry().catch(() => server.destroy())
}

export async function page(): Promise<void> {
  ensurePrograms({ nginx: 'nginx', openssl: 'openssl' })
  const relay = await relayProcess(['--mailboxes', folderUntilExit('mail')])
  const plain = await relayProcess(['--no-mailboxes'])
  const link = await tcpProxy(Number(new URL(relay.url).port), slowly)
  const [port = 0] = await freePorts('127.0.0.1', 1)
  const locations = ['1m', '10m'].map(
    size => `location /${size}/ { client_max_body_size ${size}; proxy_pass ${relay.url}; }`
  )
  const nginxText = replaced(deployFile('nginx.conf'), [
    [/upstream dynamesh \{[^}]*\}/, ''],
    [/proxy_http_version[^]*/, `${locations.join(' ')} } }`]
  ])
  const folder = folderUntilExit('nginx')
  // Under root, nginx's workers are another user, and buffer large bodies in this folder.
  chmodSync(folder, 0o711)
  const nginx = await runNginx(nginxText, {
    folder,
    host: 'localhost',
    port
  })
  const site = await serveTabPage(new URL('page-script.ts', import.meta.url))
  const browser = await chromium.launch(launchOptions())
  try {
    const tab = await browser.newPage({ ignoreHTTPSErrors: true })
    await tab.goto(site.url)
    const ada = new MailboxWriter()
    const list = (url: string): Promise<string> =>
      tab.evaluate(given => mailboxCalls.list(...given), [url, ada.id] as const)
    const append = (url: string, bytes: number, writer = new MailboxWriter()): Promise<string> => {
      const given = [url, writer.id, toHex(writer.segment({ bytes }))] as const
      return tab.evaluate(given => mailboxCalls.append(...given), given)
    }
    const slowUrl = `http://127.0.0.1:${link.port}`

    assert.equal(await append(relay.url, 500, ada), 'stored')
    assert.equal(await list(relay.url), ada.proposed[0])
    const samples = samplesOf(await (await fetch(`${relay.url}/metrics`)).text())
    // The relay would refuse the method of a preflight.
    assert.equal(samples['relay_mailbox_refusals_total{reason="malformed"}'], 0)
    assert.equal(samples['relay_mailbox_requests_total{call="list"}'], 1)
    console.log('a page of another origin appends and lists without a preflight')

    assert.match(await list(plain.url), /keeps no mailboxes/)
    assert.match(await append(`https://localhost:${port}/1m`, 2e6), /client_max_body_size/)
    assert.equal(await append(`https://localhost:${port}/10m`, 2e6), 'stored')
    console.log("a relay without mailboxes and nginx's limit of bodies are named")

    const sizes = [30_000, 30_000, 30_000, 30_000, 600_000]
    for (const result of await Promise.all(sizes.map(bytes => append(slowUrl, bytes))))
      assert.equal(result, 'stored')
    console.log('600 kB arrive at 64 kbit/s, and so do more small appends than keepalive allows')
  } finally {
    site.close()
    link.close()
    await Promise.all([browser.close(), nginx.stop(), relay.program.stop(), plain.program.stop()])
  }
}
