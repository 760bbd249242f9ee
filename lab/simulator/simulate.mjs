// Reads one simulation from each line, and prints iam-simulate's verdict or the name of its error.
import { stdin, stdout } from "node:process";
import { createInterface } from "node:readline";
import { runSimulation } from "@cloud-copilot/iam-simulate";

for await (const line of createInterface({ input: stdin })) {
  const answer = await runSimulation(JSON.parse(line), {});
  stdout.write(`${answer.resultType === "error" ? answer.errors.message : answer.overallResult}\n`);
}
