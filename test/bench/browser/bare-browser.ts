/**
 * Chromium with no observer. Playwright has every WebSocket frame of a page reported to it, which
 * slows the peer down and leaves the baselines alone. Here no domain of the DevTools protocol is
 * enabled unless a benchmark asks for it.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Readable, Writable } from 'node:stream'
import { chromiumFlags, ensureBrowser } from '../../setup/browser.ts'

export interface BareTab {
  /** The awaited value of an expression, as JSON carries it. */
  evaluate(expression: string): Promise<unknown>
  /** Any call of the DevTools protocol. */
  send(method: string, params: object): Promise<unknown>
  close(): Promise<unknown>
}

export interface BareBrowser extends Pick<BareTab, 'send'> {
  /** Replaces the listener of an event of the DevTools protocol. */
  on(event: string, listener: (params: unknown) => void): void
  open(url: string): Promise<BareTab>
  close(): Promise<unknown>
}

interface Reply {
  readonly id?: number
  /** Only an event has these two. */
  readonly method?: string
  readonly params?: unknown
  readonly error?: unknown
  readonly result: {
    targetId?: string
    sessionId?: string
    result?: { value: unknown }
    exceptionDetails?: unknown
  }
}

/** Starts Chromium with its profile in `folder`. */
export function bareBrowser(folder: string): BareBrowser {
  const flags = [
    ...chromiumFlags,
    '--headless',
    '--remote-debugging-pipe',
    '--disable-renderer-backgrounding',
    `--user-data-dir=${folder}`
  ]
  const child = spawn(ensureBrowser(), flags, {
    stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe']
  })
  const exited = once(child, 'exit')
  const [input, output] = child.stdio.slice(3) as [Writable, Readable]
  const waiting: ((reply: Reply) => void)[] = []
  const listeners = new Map<string, (params: unknown) => void>()
  let rest = ''
  output.setEncoding('utf8').on('data', (chunk: string) => {
    const texts = (rest + chunk).split('\0')
    rest = texts.pop() ?? ''
    for (const reply of texts.map(text => JSON.parse(text) as Reply))
      if (reply.method === undefined) waiting[reply.id ?? -1]?.(reply)
      else listeners.get(reply.method)?.(reply.params)
  })
  const send = async (
    method: string,
    params: object,
    sessionId?: string
  ): Promise<Reply['result']> => {
    input.write(`${JSON.stringify({ id: waiting.length, method, params, sessionId })}\0`)
    const { error, result } = await new Promise<Reply>(resolve => waiting.push(resolve))
    const failure = error ?? result.exceptionDetails
    if (failure !== undefined) throw new Error(`${method} failed: ${JSON.stringify(failure)}`)
    return result
  }
  return {
    send,
    on: (event, listener) => void listeners.set(event, listener),
    async open(url) {
      const { targetId } = await send('Target.createTarget', { url: 'about:blank' })
      const { sessionId } = await send('Target.attachToTarget', { targetId, flatten: true })
      await send('Page.navigate', { url }, sessionId)
      return {
        evaluate: async expression =>
          (
            await send(
              'Runtime.evaluate',
              { expression, awaitPromise: true, returnByValue: true },
              sessionId
            )
          ).result?.value,
        send: (method, params) => send(method, params, sessionId),
        close: () => send('Target.closeTarget', { targetId })
      }
    },
    close() {
      void send('Browser.close', {})
      return exited
    }
  }
}
