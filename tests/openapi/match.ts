// A module with one of each thing that the operators' routes show: synced state, a log, a function, a job, a schedule and leaderboards.
import { t } from "rookery";

const State = t.struct({ signals: t.int() });

export const leaderboards = { laps: { keep: "best" }, spare: { keep: "sum", period: "week" } };
export const schedules = { yearly: { cron: "0 3 1 1 *", job: "tidy" } };
export const functions = { echo: (_ctx, data) => data };
export const jobs = { tidy() {} };

export default class {
  static manifest = { name: "sample" };
  static schema = State;
  state = State.create();

  join() {
    console.log("joined");
  }
  signal() {
    this.state.signals += 1;
  }
}
