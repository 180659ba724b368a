// An authority and a certificate for `localhost`, made by openssl for one test. Only a process that the test starts trusts them, so the
// library's own transports check them as they would any other.

#nullable enable

using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;

namespace Rookery.Tests.Nodes
{
    public sealed class Certificate : IDisposable
    {
        private const string Variable = "CSHARP_TESTS_TRUSTED";
        private readonly string folder;
        private readonly bool isOwn;

        /// <summary>Makes a certificate that this process does not trust.</summary>
        public Certificate()
        {
            (folder, isOwn) = (Directory.CreateDirectory(Path.Combine(Path.GetTempPath(), $"rookery-tls-{Guid.NewGuid():N}")).FullName, true);
            const string Make = "req -x509 -newkey rsa:2048 -nodes -days 1";
            OpenSsl($"{Make} -subj /CN=tests -keyout authority.key -out authority.pem");
            OpenSsl($"{Make} -subj /CN=localhost -keyout node.key -out node.pem -CA authority.pem -CAkey authority.key "
                + "-addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:localhost -addext extendedKeyUsage=serverAuth");
        }

        private Certificate(string folder) => this.folder = folder;

        public string Chain => Path.Combine(folder, "node.pem");

        public string Key => Path.Combine(folder, "node.key");

        /// <summary>
        /// Runs `body` with a trusted certificate. To make it trusted, the calling test, whose name is `name`, is run again in a new
        /// process.
        /// </summary>
        public static void Trusting(string name, Action<Certificate> body)
        {
            if (Environment.GetEnvironmentVariable(Variable) is { } trusted)
            {
                body(new Certificate(trusted));
                return;
            }
            using var certificate = new Certificate();
            var authority = Path.Combine(certificate.folder, "authority.pem");
            // .NET reads the file that OpenSSL's variable names. Mono has a store in the user's configuration.
            var store = Directory.CreateDirectory(Path.Combine(certificate.folder, ".mono", "new-certs", "Trust")).FullName;
            File.Copy(authority, Path.Combine(store, $"{certificate.OpenSsl("x509 -in authority.pem -noout -hash").Trim()}.0"));
            var variables = new Dictionary<string, string>
            {
                [Variable] = certificate.folder,
                ["SSL_CERT_FILE"] = authority,
                ["XDG_CONFIG_HOME"] = certificate.folder,
            };
            using var self = System.Diagnostics.Process.GetCurrentProcess();
            var runtime = Type.GetType("Mono.Runtime") is null ? self.MainModule!.FileName! : "mono";
            var arguments = new[] { typeof(Runner).Assembly.Location, "--culture", CultureInfo.CurrentCulture.Name, name };
            var lines = Command.Run(runtime, arguments, Runner.Root, variables).TrimEnd().Split('\n');
            // The last two lines are the runner's.
            foreach (var line in lines.SkipLast(2)) Console.WriteLine(line);
        }

        public void Dispose()
        {
            if (isOwn) Directory.Delete(folder, true);
        }

        private string OpenSsl(string arguments) => Command.Run("openssl", arguments.Split(' '), folder);
    }
}
