// Shows the log of a service, a task or a job. Its elements have data-keep, so patches leave them alone.
"use strict";

const maxLines = 2000, maxPausedLines = 10000;

// A new connection starts with the last lines of each task again. These maps have the time of the newest line by task
// and stream: now, and when the connection was opened.
const newestLines = new Map();
let shownLines = new Map();
let unjoinedTasks = new Set(); // those with lines from before the connection, and none from it yet

// resumeLog is called for each new connection.
function resumeLog() {
  shownLines = new Map(newestLines);
  unjoinedTasks = new Set([...newestLines.keys()].map(source => source.split(" ")[0]));
  byId("log-message")?.replaceChildren();
}

function logRow(parts) {
  const row = document.createElement("div");
  for (const [className, text] of Object.entries(parts)) {
    row.append(Object.assign(document.createElement("span"), {className, textContent: text}), " ");
  }
  return row;
}

// write appends the lines that the log doesn't have yet.
function write(lines) {
  const log = byId("log");
  if (!log) return;
  for (const l of lines) {
    if (!l.task) {
      byId("log-message").textContent = l.text;
      continue;
    }
    const source = l.task + " " + l.error, at = BigInt(l.at), isFirst = unjoinedTasks.delete(l.task);
    if (at <= shownLines.get(source)) continue;
    if (isFirst) log.append(logRow({gap: `Lines of ${l.task} may be missing here.`}));
    if (at > (newestLines.get(source) ?? 0n)) newestLines.set(source, at); // tasks may have had the same name
    const row = logRow({time: l.time, task: l.task, text: l.text});
    if (l.error) row.className = "error";
    log.append(row);
  }
  const isFollowing = byId("follow").checked;
  for (let n = log.childElementCount; n > (isFollowing ? maxLines : maxPausedLines); n--) log.firstChild.remove();
  if (isFollowing) log.scrollTop = log.scrollHeight;
}

document.addEventListener("change", e => {
  if (e.target.id === "follow") write([]);
});

// Scrolling away from the end pauses the log.
document.addEventListener("scroll", ({target: log}) => {
  if (log.id === "log" && log.scrollTop + log.clientHeight < log.scrollHeight - 30) byId("follow").checked = false;
}, true);
