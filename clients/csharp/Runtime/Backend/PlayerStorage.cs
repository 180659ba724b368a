// The player's own values on the server, and those that match logic keeps for them.

#nullable enable

using System;
using System.Threading;
using System.Threading.Tasks;

namespace Rookery
{
    /// <summary>A stored value with its version.</summary>
    public sealed class StoredValue
    {
        internal StoredValue(Json stored, bool isBinary)
        {
            Key = stored["key"].AsString();
            Value = Machine.Frames.ReadPayload(isBinary ? "binary" : "json", stored["value"]);
            Version = stored["version"].AsString();
        }

        /// <summary>The key in its collection.</summary>
        public string Key { get; }

        /// <summary>The value.</summary>
        public Json Value { get; }

        /// <summary>The value's version, for optimistic concurrency: a write given it fails if the value has since changed.</summary>
        public string Version { get; }
    }

    /// <summary>The player's own values on the server, and those that match logic keeps for them.</summary>
    public sealed class PlayerStorage
    {
        private readonly RookeryClient client;

        internal PlayerStorage(RookeryClient client) => this.client = client;

        /// <summary>
        /// Returns a value, or <c>null</c> when there is none. With <paramref name="module"/> it reads what that module keeps for the player;
        /// set <paramref name="isBinary"/> if the module's codec is <c>binary</c>.
        /// </summary>
        public Task<StoredValue?> GetAsync(
            string collection, string key, string? module = null, bool isBinary = false, CancellationToken cancellation = default)
        {
            var fields = new Json { ["collection"] = collection, ["key"] = key, ["module"] = module };
            var found = client.RequestAsync("storage.get", fields, answer => new StoredValue(answer, isBinary), cancellation);
            var result = new TaskCompletionSource<StoredValue?>();
            found.Then(error =>
            {
                if (error is null) result.SetResult(found.Result);
                else if (error is RookeryException { Code: "storage.not_found" }) result.SetResult(null);
                else result.Fail(error);
            });
            return result.Task;
        }

        /// <summary>
        /// Writes a value, and returns its new version. With <paramref name="version"/> it writes only if the value still has that one;
        /// <c>""</c> means no value yet.
        /// </summary>
        public Task<string> PutAsync(string collection, string key, Json value, string? version = null, CancellationToken cancellation = default)
        {
            var fields = new Json { ["collection"] = collection, ["key"] = key, ["value"] = value, ["version"] = version };
            return client.RequestAsync("storage.put", fields, answer => answer["version"].AsString(), cancellation);
        }

        /// <summary>Deletes a value; with <paramref name="version"/> only if it still has that one.</summary>
        public Task DeleteAsync(string collection, string key, string? version = null, CancellationToken cancellation = default) =>
            client.RequestAsync("storage.delete", new Json { ["collection"] = collection, ["key"] = key, ["version"] = version }, cancellation);

        /// <summary>
        /// Lists values in the order of their keys, or those whose keys begin with <paramref name="prefix"/>. <paramref name="module"/> and
        /// <paramref name="isBinary"/> are as in <see cref="GetAsync"/>.
        /// </summary>
        public Task<Page<StoredValue>> ListAsync(
            string collection,
            string? prefix = null,
            int? limit = null,
            string? cursor = null,
            string? module = null,
            bool isBinary = false,
            CancellationToken cancellation = default)
        {
            var fields = new Json { ["collection"] = collection, ["key"] = prefix, ["limit"] = limit, ["cursor"] = cursor, ["module"] = module };
            return client.RequestAsync(
                "storage.list", fields, answer => new Page<StoredValue>(answer, "values", value => new StoredValue(value, isBinary)), cancellation);
        }
    }
}
