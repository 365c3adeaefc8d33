/** Prints the link by which another device joins `dynamesh demo --lan`, and its QR code. */
import { renderUnicodeCompact } from 'uqr'
import type { Terminal } from '../../shell/terminal/terminal.ts'

export interface LanInvite {
  /** One link for each address of this machine. */
  readonly links: readonly string[]
  /** SHA-256 of the certificate. */
  readonly fingerprint: string
}

export async function printLanInvite(
  { links: [link = '', ...others], fingerprint }: LanInvite,
  terminal: Terminal
): Promise<void> {
  // The block characters draw the light squares of the QR code. So the text is forced to white on
  // black: in a terminal with dark text on a light background, the code would be inverted.
  const hasColours = terminal.stdoutIsTerminal && (terminal.environment['NO_COLOR'] ?? '') === ''
  const rows = renderUnicodeCompact(link, { border: 2 })
    .split('\n')
    .map(row => (hasColours ? `  \u001B[97;40m${row}\u001B[0m\n` : `  ${row}\n`))
  await terminal.print('\nScan this with a phone on the same network:\n')
  await terminal.printBytes(new TextEncoder().encode(rows.join('')))
  await terminal.print(
    [
      `\n  ${link}`,
      ...others.map(other => `  ${other} (in another network of this machine)`),
      '\nWhoever has the link can read and write everything.',
      'The browser warns of the self-signed certificate: choose to proceed. Its SHA-256 is',
      fingerprint
    ].join('\n')
  )
}
