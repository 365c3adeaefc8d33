/** A page that calls a mailbox. Each call resolves to its result, or to its error's message. */
import { httpMailbox } from '../../../src/adapters/mailbox/http-mailbox.ts'
import { systemClock } from '../../../src/adapters/system/system-clock.ts'
import { fromHex } from '../../../src/dynamo/core/bytes/bytes.ts'

const calls = {
  list: (url: string, id: string): Promise<string> =>
    httpMailbox(url, id, systemClock()).list('').then(String, String),
  append: (url: string, id: string, hex: string): Promise<string> =>
    httpMailbox(url, id, systemClock())
      .append(fromHex(hex) ?? new Uint8Array())
      .then(({ status }) => status, String)
}

declare global {
  var mailboxCalls: typeof calls
}

globalThis.mailboxCalls = calls
