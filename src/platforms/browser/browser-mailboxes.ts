/**
 * The script of the option `mailbox`. It exports the member's script too, so that a bundler makes no
 * further chunks of what the two have in common.
 */
export * from './browser-member.ts'
export { startMailboxes } from '../mailboxes.ts'
