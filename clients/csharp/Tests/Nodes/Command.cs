// Other programs that the tests start.

#nullable enable

using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.Linq;

namespace Rookery.Tests.Nodes
{
    public static class Command
    {
        /// <summary>The server's binary.</summary>
        public static string Server => Environment.GetEnvironmentVariable("ROOKERY_BIN") is { Length: > 0 } path
            ? System.IO.Path.GetFullPath(path)
            : throw new InvalidOperationException("this test needs real nodes: set ROOKERY_BIN to the path of the server's binary");

        /// <summary>Starts a program whose three streams are pipes.</summary>
        public static Process Start(string program, IEnumerable<string> arguments, string folder, IDictionary<string, string>? variables = null)
        {
            var start = new ProcessStartInfo(program, string.Join(" ", arguments.Select(Quote)))
            {
                WorkingDirectory = folder,
                UseShellExecute = false,
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            };
            foreach (var (name, value) in variables ?? new Dictionary<string, string>()) start.EnvironmentVariables[name] = value;
            return Process.Start(start)!;
        }

        /// <summary>Runs a program to its end and returns what it has printed. Throws if it fails or takes more than ten minutes.</summary>
        public static string Run(string program, IEnumerable<string> arguments, string folder, IDictionary<string, string>? variables = null)
        {
            using var process = Start(program, arguments, folder, variables);
            var (output, errors) = (process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
            if (!process.WaitForExit(600_000)) process.Kill();
            process.WaitForExit();
            Check.That(process.ExitCode == 0, $"{program} {process.StartInfo.Arguments} succeeds:\n{output.Result}{errors.Result}");
            return output.Result;
        }

        private static string Quote(string argument) => $"\"{argument.Replace("\"", "\\\"", StringComparison.Ordinal)}\"";
    }
}
