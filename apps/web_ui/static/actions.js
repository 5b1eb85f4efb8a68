// The viewer's commands and faults. They act on a running cluster, or start a branch of a simulated run.
import { commands } from "./commands.js";
import { addressOf } from "./controls.js";
import { announceReply, forgetQueue, hold, noteOwnCommand } from "./live.js";
import { play } from "./player.js";
import { frames, present } from "./recording.js";
import { load, opening } from "./runs.js";
import { actOnCluster, notify, Refusal, source } from "./sources.js";
import { cancelAddress, change, lastVisible, view } from "./view.js";
/** @import { Frame } from "./recording.js" */

/** @typedef {[action: string, node: string, argument: string]} Action */

/**
 * Returns how many of the viewer's actions have taken effect before a frame.
 * @param {Frame} frame
 */
function actionsBefore({ index }) {
  const next = frames.find((each) => each.action && each.index > index);
  return next?.action ? next.action - 1 : (frames.findLast(({ action }) => action)?.action ?? 0);
}

/**
 * The action follows the event of the present step, so it keeps its place in the story when a bug is switched on or off.
 * @param {Action} parts
 */
async function startBranch([action, node, argument]) {
  const anchor = (action === "drop" && present().firstHop) || present();
  if (anchor.kind === "broken") throw new Refusal("the run ends with this failure, so step back before you act");
  const event = anchor.kind === "failure" ? frames[frames.length - 1].event : anchor.event, // The next run lacks that failure.
    text = [event, action, node, argument].filter(Boolean).join(":"),
    run = { ...view.run, actions: [...view.run.actions.slice(0, actionsBefore(anchor)), text] };
  cancelAddress();
  if (!(await load(run))) return;
  history.pushState(null, "", `#${addressOf(run)}`);
  const marker = frames.find((frame) => frame.action === run.actions.length),
    command = action === "send" && marker ? commands.find(({ start }) => start.index > marker.index) : undefined;
  change({ step: (action === "wait" ? lastVisible() : opening()).index });
  if (command?.end && view.tab === "health") announceReply(command.end);
  if (command && view.tab === "protocol" && view.step === command.start.index) play(command.end);
}

/** @param {Action} parts */
async function actNow([action, node, argument]) {
  const release = hold(); // The frames of the command may arrive before its number.
  try {
    if (!view.follows || action !== "send") forgetQueue();
    const { frame } = await actOnCluster(action, node, argument);
    if (frame) noteOwnCommand(frame);
    change({ follows: true });
  } finally {
    release();
  }
}

/**
 * Throws a `Refusal` if the action is not taken.
 * @param {string} action
 */
export function act(action, node = "", argument = "") {
  notify("reply");
  return (source.kind === "dev" ? actNow : startBranch)([action, node, argument]);
}
