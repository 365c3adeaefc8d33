/**
 * `dynamesh/actions`: a page asks for a change, also offline, and a back end decides and makes it.
 *
 * @packageDocumentation
 */
export { actionGrants, actionsOf, serveActions } from '../bindings/actions/calls.ts'
export { defineAction, refuse } from '../bindings/actions/definition.ts'
export type {
  ActionDefinition,
  ActionDefinitions,
  Applying,
  Deciding,
  Refusal
} from '../bindings/actions/definition.ts'
export type {
  ActionAnswer,
  ActionFailure,
  Actions,
  ActionServer,
  ActionsState,
  RefusalCode,
  RefusedAction,
  SendOptions,
  SentAction,
  ServeOptions
} from '../bindings/actions/types.ts'
